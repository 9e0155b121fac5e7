//! An SMTP server that refuses by client, envelope and load.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use anyhow::{Context, Result};
use postino_tests::wait::{seconds, until};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, BufWriter};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// In place of a reply: the server closes the connection.
pub(super) const CLOSE: &str = "close";
/// The same, without the replies to earlier pipelined commands.
pub(super) const CRASH: &str = "crash";
/// How long the server works on a message, so that transactions overlap.
const WORK: Duration = Duration::from_millis(50);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    Greeting,
    Mail,
    Rcpt,
    Data,
    Dot,
}

/// What the server knows before a reply.
pub(super) struct Step {
    pub(super) stage: Stage,
    pub(super) client: IpAddr,
    pub(super) sender: String,
    /// The local part in the last RCPT.
    pub(super) user: String,
    /// Messages accepted on this connection.
    pub(super) messages: usize,
    /// Messages on other connections that wait for the reply to their dot.
    pub(super) busy: usize,
    /// Refusals on all connections.
    pub(super) refusals: usize,
}

#[derive(Debug, Default)]
struct State {
    /// The local part of each recipient of each accepted message.
    delivered: Vec<String>,
    refusals: usize,
    busy: usize,
    waits_for_refusal: bool,
}

#[derive(Clone)]
pub(super) struct Receiver {
    refuses: fn(&Step) -> bool,
    refusal: &'static str,
    state: watch::Sender<State>,
}

impl Receiver {
    pub(super) fn new(refusal: &'static str, refuses: fn(&Step) -> bool) -> Self {
        let state = watch::Sender::default();
        Self {
            refuses,
            refusal,
            state,
        }
    }

    /// Serves at this address until the test ends.
    pub(super) async fn listen(&self, address: SocketAddr) -> Result<()> {
        let (listener, receiver) = (TcpListener::bind(address).await?, self.clone());
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(receiver.clone().serve(stream));
            }
        });
        Ok(())
    }

    /// Accepts no message before its first refusal, so that even a slow client meets a limit on load.
    pub(super) fn wait_for_refusal(&self) {
        self.state.send_modify(|it| it.waits_for_refusal = true);
    }

    pub(super) fn refusals(&self) -> usize {
        self.state.borrow().refusals
    }

    /// Waits until each of these users has one message, and no other user has any.
    pub(super) async fn until_delivered(&self, users: &[impl AsRef<str>]) -> Result<()> {
        let mut expected: Vec<&str> = users.iter().map(AsRef::as_ref).collect();
        expected.sort_unstable();
        let is_done = async || (self.state.borrow().delivered == expected).then_some(());
        let done = until(&format!("mail for {expected:?}"), seconds(60), is_done).await;
        done.with_context(|| format!("{:?}: {:?}", self.refusal, *self.state.borrow()))
    }

    fn reply(&self, step: &mut Step, stage: Stage, success: &'static str) -> &'static str {
        (step.stage, step.busy) = (stage, self.state.borrow().busy);
        step.refusals = self.refusals();
        if !(self.refuses)(step) {
            return success;
        }
        self.state.send_modify(|it| it.refusals += 1);
        self.refusal
    }

    async fn deliver(&self, users: &[String]) -> Result<()> {
        self.state.send_modify(|it| it.busy += 1);
        let may_go_on = |it: &State| !it.waits_for_refusal || it.refusals > 0;
        self.state.subscribe().wait_for(may_go_on).await?;
        tokio::time::sleep(WORK).await;
        self.state.send_modify(|it| {
            it.busy -= 1;
            it.delivered.extend_from_slice(users);
            it.delivered.sort_unstable();
        });
        Ok(())
    }

    async fn serve(self, stream: TcpStream) -> Result<()> {
        const OK: &str = "250 ok";
        stream.set_nodelay(true)?;
        let mut step = Step {
            stage: Stage::Greeting,
            client: stream.peer_addr()?.ip(),
            sender: String::new(),
            user: String::new(),
            messages: 0,
            busy: 0,
            refusals: 0,
        };
        let (reader, writer) = stream.into_split();
        let mut writer = BufWriter::new(writer);
        let mut lines = BufReader::new(reader).lines();
        let (mut has_sender, mut users) = (false, Vec::new());
        let mut reply = self.reply(&mut step, Stage::Greeting, "220 mx.test");
        while !matches!(reply, CLOSE | CRASH) {
            writer.write_all(format!("{reply}\r\n").as_bytes()).await?;
            if matches!(&reply[..3], "221" | "421" | "554") {
                break;
            }
            if lines.get_ref().buffer().is_empty() {
                writer.flush().await?;
            }
            let mut line = lines.next_line().await?.context("a command")?;
            while reply.starts_with("354") && line != "." {
                line = lines.next_line().await?.context("the content")?;
            }
            let path = line.split(['<', '>']).nth(1).unwrap_or_default();
            match line.split(' ').next().unwrap_or_default() {
                "EHLO" => reply = "250-mx.test\r\n250-PIPELINING\r\n250 8BITMIME",
                "MAIL" => {
                    step.sender = path.into();
                    reply = self.reply(&mut step, Stage::Mail, OK);
                    (has_sender, users) = (reply == OK, Vec::new());
                }
                "RCPT" if has_sender => {
                    step.user = path.split('@').next().unwrap_or_default().into();
                    reply = self.reply(&mut step, Stage::Rcpt, OK);
                    users.extend((reply == OK).then(|| step.user.clone()));
                }
                "DATA" if !users.is_empty() => reply = self.reply(&mut step, Stage::Data, "354 go"),
                "." => {
                    reply = self.reply(&mut step, Stage::Dot, OK);
                    if reply == OK {
                        self.deliver(&users).await?;
                        step.messages += 1;
                    }
                }
                "RSET" => reply = OK,
                "QUIT" => reply = "221 bye",
                _ => reply = "503 out of sequence",
            }
        }
        if reply != CRASH {
            writer.flush().await?;
        }
        // Closing with unread input would reset the connection and lose the earlier replies.
        writer.into_inner().shutdown().await?;
        tokio::io::copy(&mut lines.into_inner(), &mut tokio::io::sink()).await?;
        Ok(())
    }
}
