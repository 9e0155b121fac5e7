//! MAPI properties as MIME, iCalendar and vCard, without I/O.
