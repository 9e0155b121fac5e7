//! A boxed function behaves like the function without the attribute.

use std::rc::Rc;
use std::sync::Arc;

use postino_boxed::boxed;

#[boxed]
async fn join(mut left: String, separator: &str, right: &str) -> String {
    left.extend([separator, right]);
    left
}

#[boxed(local)]
async fn not_send() -> u8 {
    let value = Rc::new(7);
    tokio::task::yield_now().await;
    *value
}

#[boxed]
async fn large() -> u8 {
    let buffer = [1; 4096];
    tokio::task::yield_now().await;
    std::hint::black_box(&buffer)[0]
}

struct Counter {
    count: u8,
    _guard: Arc<()>,
}

impl Counter {
    #[boxed]
    async fn new(guard: Arc<()>) -> Self {
        Self {
            count: 0,
            _guard: guard,
        }
    }

    #[boxed]
    async fn add(&mut self, step: &u8) -> u8 {
        self.count += step;
        self.count
    }

    #[boxed]
    async fn finish(mut self, guard: &Arc<()>) -> (u8, usize) {
        self.count += 1;
        (self.count, Arc::strong_count(guard))
    }
}

#[tokio::test]
async fn functions_keep_their_signatures() {
    async fn call(function: impl AsyncFn(String, &str, &str) -> String) -> String {
        function("a".to_owned(), "+", "b").await
    }
    assert_eq!(call(join).await, "a+b");
    assert_eq!(not_send().await, 7);
}

#[tokio::test]
async fn the_caller_holds_only_a_box() {
    assert!(size_of_val(&large()) < 64);
    assert_eq!(tokio::spawn(large()).await.ok(), Some(1));
}

#[tokio::test]
async fn methods_run_when_polled_and_own_their_arguments_to_the_end() {
    let guard = Arc::new(());
    let mut counter = Counter::new(Arc::clone(&guard)).await;
    drop(counter.add(&10));
    assert_eq!(counter.add(&2).await, 2);
    assert_eq!(counter.finish(&guard).await, (3, 2));
    assert_eq!(Arc::strong_count(&guard), 1);
}
