//! Tells a message's lease holder that its attempt no longer waits for the site.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

/// Marked when an attempt has its turn at the site. Clones share the mark; the default tells nobody.
#[derive(Debug, Clone, Default)]
pub(crate) struct Started(Option<Arc<Listener>>);

struct Listener(Mutex<Option<Box<dyn FnOnce() + Send>>>);

impl Started {
    /// The first mark runs `listener`. Without a mark, it is dropped with the last clone.
    pub(crate) fn new(listener: impl FnOnce() + Send + 'static) -> Self {
        let listener: Box<dyn FnOnce() + Send> = Box::new(listener);
        Self(Some(Arc::new(Listener(Mutex::new(Some(listener))))))
    }

    /// Whether the listener still waits for the mark.
    pub(crate) fn is_awaited(&self) -> bool {
        self.0.as_ref().is_some_and(|shared| {
            let listener = shared.0.lock().unwrap_or_else(PoisonError::into_inner);
            listener.is_some()
        })
    }

    /// Runs the listener, on the first call only.
    pub(crate) fn mark(&self) {
        let Some(shared) = &self.0 else { return };
        let listener = shared
            .0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take();
        if let Some(listener) = listener {
            listener();
        }
    }
}

impl fmt::Debug for Listener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Listener")
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{TryRecvError, channel};

    use super::*;

    #[test]
    fn clones_share_one_mark() {
        let (sender, marks) = channel();
        let started = Started::new(move || sender.send(()).expect("sent"));
        let clone = started.clone();
        assert_eq!(marks.try_recv(), Err(TryRecvError::Empty));
        clone.mark();
        started.mark();
        assert_eq!(marks.try_recv(), Ok(()));
        assert_eq!(marks.try_recv(), Err(TryRecvError::Disconnected));
    }
}
