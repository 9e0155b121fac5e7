//! The console's calls that filter by the administrator's domains, or check more than the gate does.

mod backups;
