//! What all admin subjects share: the gate, the audit log, an administrator's scope, and access to the
//! directory and the queue.

pub mod admin_queue;
pub mod audit;
pub mod console;
pub mod directory;
pub mod gate;
pub mod inventory;
pub mod probe;
pub mod suspensions;
