//! Request and response bodies that hold memory while the client sets the pace.
//!
//! A client may be slow until another request waits for its memory. Then it needs a minimum rate.

use std::io;
use std::pin::pin;
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody as _};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;
use futures::{StreamExt as _, stream};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};

use super::{RequestMemory, Tenure, busy};
use crate::Problem;

/// The time to receive a body, plus one second per [`SLOWEST`] bytes of its limit.
const TIMEOUT: Duration = Duration::from_secs(30);
const SLOWEST: usize = 16 << 10;
/// The minimum rate, in bytes per second.
const RATE: usize = 64 << 10;
/// How far a client may fall behind that rate. It is shorter than a request's wait for memory.
const GRACE: Duration = Duration::from_secs(20);
/// How often a client that has fallen behind is checked.
const CHECK: Duration = Duration::from_secs(1);
/// The bytes that go to the connection at once.
const PIECE: usize = 64 << 10;

/// The bytes that a body takes with its parsed form. The parsers limit the number of nodes.
fn parsed_size(length: usize) -> u64 {
    (2 * length + (8 * length).min(20 << 20)) as u64
}

fn too_large(limit: usize) -> Problem {
    let detail = format!("The body must not exceed {limit} bytes.");
    Problem::new(StatusCode::PAYLOAD_TOO_LARGE, detail)
}

impl RequestMemory {
    /// Like [`read_body`](crate::read_body). Keeps memory for the body and its parsed form.
    pub async fn read_body(&self, body: Body, limit: usize) -> Result<Bytes, Problem> {
        self.read_rewritten(body, limit, limit, |frame| frame).await
    }

    /// The same for a body of up to `sent_limit` bytes, whose frames `rewrite` reduces to `limit` bytes in all.
    /// Only the result takes memory.
    pub async fn read_rewritten(
        &self,
        body: Body,
        sent_limit: usize,
        limit: usize,
        rewrite: impl FnMut(Bytes) -> Bytes,
    ) -> Result<Bytes, Problem> {
        if body.size_hint().lower() > sent_limit as u64 {
            return Err(too_large(sent_limit));
        }
        // Not by `sent_limit`, so that a slow client holds the memory no longer than with any other body.
        let time = TIMEOUT + Duration::from_secs((limit / SLOWEST) as u64);
        let received = timeout(time, self.receive(body, sent_limit, limit, rewrite)).await;
        let late = "The body did not arrive in time.";
        received.map_err(|_| Problem::new(StatusCode::REQUEST_TIMEOUT, late))?
    }

    async fn receive(
        &self,
        body: Body,
        sent_limit: usize,
        limit: usize,
        mut rewrite: impl FnMut(Bytes) -> Bytes,
    ) -> Result<Bytes, Problem> {
        let declared = (body.size_hint().lower() as usize).min(limit);
        let (mut frames, mut pace) = (body.into_data_stream(), self.pace(GRACE));
        let (mut whole, mut covered, mut sent) = (Vec::<u8>::new(), 0, 0);
        while let Some(frame) = pace.wait(frames.next()).await.ok_or_else(busy)? {
            let frame = frame.map_err(|_| Problem::bad_request("The body is incomplete."))?;
            sent += frame.len();
            if sent > sent_limit {
                return Err(too_large(sent_limit));
            }
            pace.moved(frame.len());
            let frame = rewrite(frame);
            let length = whole.len() + frame.len();
            if length > limit {
                return Err(too_large(limit));
            }
            if length > covered {
                let expected = match length <= declared {
                    true => declared,
                    false => length.next_power_of_two().min(limit),
                };
                let more = parsed_size(expected) - parsed_size(covered);
                self.take(more, Tenure::Short).await?.keep();
                whole.reserve_exact(expected - whole.len());
                covered = expected;
            }
            whole.extend_from_slice(&frame);
        }
        self.confirm_login().await?;
        Ok(whole.into())
    }

    /// Reduces the reservation to what the response holds, and keeps that until it is sent.
    pub async fn send(self, response: Response) -> Response {
        self.send_within(response, GRACE).await
    }

    async fn send_within(self, mut response: Response, grace: Duration) -> Response {
        let Some(reservation) = self.0.reservation.get() else {
            return response;
        };
        let size = response.body().size_hint().exact();
        let mut reservation = reservation.lock().await;
        reservation.set(size.map_or(self.used(), |size| size as usize));
        if reservation.is_empty() {
            return response;
        }
        if let Some(size) = size {
            let headers = response.headers_mut();
            headers.insert(header::CONTENT_LENGTH, HeaderValue::from(size));
        }
        response.map(|body| paced(body, self.pace(grace)))
    }

    fn pace(&self, credit: Duration) -> Pace {
        Pace {
            memory: self.clone(),
            credit,
        }
    }
}

/// A task owns the body, since a connection does not poll it while the client is stalled.
fn paced(body: Body, pace: Pace) -> Body {
    let (sender, receiver) = mpsc::channel(1);
    drop(postino_task::spawn(forward(body, sender, pace)));
    Body::from_stream(stream::try_unfold(receiver, next_piece))
}

/// The next bytes of a body; `None` marks its proper end.
type Piece = Option<Bytes>;

async fn next_piece(
    mut receiver: mpsc::Receiver<Piece>,
) -> io::Result<Option<(Bytes, mpsc::Receiver<Piece>)>> {
    match receiver.recv().await {
        Some(piece) => Ok(piece.map(|bytes| (bytes, receiver))),
        None => Err(io::Error::other("the response was aborted")),
    }
}

/// `None` if the body fails, or the client has left or is too slow.
async fn forward(body: Body, sender: mpsc::Sender<Piece>, mut pace: Pace) -> Option<()> {
    let mut frames = body.into_data_stream();
    while let Some(frame) = frames.next().await {
        let frame = frame.ok()?;
        for piece in frame.chunks(PIECE) {
            // A slice in the connection's buffer would keep the whole frame in memory.
            let copy = Some(Bytes::copy_from_slice(piece));
            pace.wait(sender.send(copy)).await?.ok()?;
            pace.moved(piece.len());
        }
    }
    drop((frames, pace));
    sender.send(None).await.ok()
}

/// Compares a client with the minimum rate.
struct Pace {
    memory: RequestMemory,
    /// How long the client may still make the server wait.
    credit: Duration,
}

impl Pace {
    /// Waits for the client. `None` if it has no credit left, and a request waits for its memory.
    async fn wait<T>(&mut self, transfer: impl Future<Output = T>) -> Option<T> {
        let (began, mut limit) = (Instant::now(), self.credit);
        let mut transfer = pin!(transfer);
        loop {
            if let Ok(output) = timeout(limit, transfer.as_mut()).await {
                self.credit = self.credit.saturating_sub(began.elapsed());
                return Some(output);
            }
            if self.memory.is_wanted().await {
                tracing::info!("aborted a slow web transfer to free access.message_memory");
                return None;
            }
            limit = CHECK;
        }
    }

    fn moved(&mut self, bytes: usize) {
        let earned = Duration::from_secs_f64(bytes as f64 / RATE as f64);
        self.credit = (self.credit + earned).min(GRACE);
    }
}

#[cfg(test)]
mod tests {
    use axum::body::to_bytes;
    use postino_net::LetterMemory;

    use super::*;

    /// Of a budget of 32 MiB, requests get 28. So two of this size do not fit.
    const SIZE: usize = 15 << 20;

    fn request(budget: &LetterMemory, account: u64) -> RequestMemory {
        let memory = RequestMemory::new(budget);
        memory.bind(account);
        memory
    }

    async fn response(budget: &LetterMemory, grace: Duration) -> Response {
        let response = Response::new(Body::from(vec![7_u8; SIZE]));
        request(budget, 1).send_within(response, grace).await
    }

    async fn has_room(budget: &LetterMemory) -> bool {
        let mut other = budget.reservation(2);
        other.grow_to(SIZE, Tenure::Short, Duration::ZERO).await
    }

    #[tokio::test]
    async fn a_response_holds_its_memory_until_it_is_read() {
        let budget = LetterMemory::new(LetterMemory::LEAST, &[]);
        let response = response(&budget, GRACE).await;
        assert_eq!(response.headers()["content-length"], SIZE.to_string());
        assert!(!has_room(&budget).await);
        let body = to_bytes(response.into_body(), SIZE).await.unwrap();
        assert_eq!(body.len(), SIZE);
        assert!(has_room(&budget).await);
    }

    #[tokio::test]
    async fn a_stalled_response_is_aborted_for_a_waiting_request() {
        let budget = LetterMemory::new(LetterMemory::LEAST, &[]);
        let stalled = response(&budget, Duration::ZERO).await;
        let other = request(&budget, 2);
        assert!(other.take(SIZE as u64, Tenure::Short).await.is_ok());
        assert!(to_bytes(stalled.into_body(), SIZE).await.is_err());
    }

    #[tokio::test]
    async fn a_rewritten_body_may_exceed_the_budget_and_has_both_limits() {
        let budget = LetterMemory::new(LetterMemory::LEAST, &[]);
        let memory = request(&budget, 1);
        let read = |sent_limit, limit| {
            let frames = stream::repeat(Bytes::from(vec![7_u8; 1 << 20])).take(64);
            let body = Body::from_stream(frames.map(Ok::<_, io::Error>));
            memory.read_rewritten(body, sent_limit, limit, |frame| frame.slice(..1024))
        };
        assert_eq!(read(64 << 20, 64 << 10).await.unwrap().len(), 64 << 10);
        assert!(has_room(&budget).await);
        for (sent_limit, limit) in [(63 << 20, 64 << 10), (64 << 20, 63 << 10)] {
            let refusal = read(sent_limit, limit).await.unwrap_err();
            assert_eq!(refusal.status(), StatusCode::PAYLOAD_TOO_LARGE);
        }
    }

    #[tokio::test]
    async fn a_body_without_a_length_is_counted_and_limited() {
        let budget = LetterMemory::new(LetterMemory::LEAST, &[]);
        let body = || {
            let frames = [(); 4].map(|()| Ok::<_, io::Error>(vec![7_u8; 1 << 20]));
            Body::from_stream(stream::iter(frames))
        };
        let memory = request(&budget, 1);
        let read = memory.read_body(body(), 4 << 20).await.unwrap();
        assert_eq!(read.len(), 4 << 20);
        assert!(!has_room(&budget).await);
        drop(memory);
        let refusal = request(&budget, 1).read_body(body(), 3 << 20).await;
        assert_eq!(refusal.unwrap_err().status(), StatusCode::PAYLOAD_TOO_LARGE);
        assert!(has_room(&budget).await);
    }
}
