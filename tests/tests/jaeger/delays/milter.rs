//! A milter that delays or quarantines the messages of some recipients.

use std::collections::HashMap;
use std::net::SocketAddr;

use anyhow::{Context, Result};
use postino_tests::pause::Pause;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// Protocol version 6, the right to quarantine, and no step left out.
const OPTIONS: &[u8] = b"O\0\0\0\x06\0\0\0\x20\0\0\0\0";
const CONTINUE: &[u8] = b"c";
const QUARANTINE: &[u8] = b"qplanted\0";

/// What the milter does at the end of a message.
#[derive(Debug, Clone)]
pub(super) enum Action {
    Delay(Pause),
    Quarantine,
}

/// By the recipient, as the protocol's RCPT packet has it.
type Actions = HashMap<Vec<u8>, Action>;

/// Serves until the test's runtime ends.
pub(super) struct Milter {
    pub(super) address: SocketAddr,
    actions: watch::Sender<Actions>,
}

impl Milter {
    pub(super) async fn start() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?;
        let (actions, planted) = watch::channel(Actions::new());
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(stream, planted.clone()));
            }
        });
        Ok(Self { address, actions })
    }

    /// To be called before the recipient's RCPT command.
    pub(super) fn set(&self, recipient: &str, action: Action) {
        let argument = format!("<{recipient}>\0").into_bytes();
        self.actions.send_modify(|all| {
            all.insert(argument, action);
        });
    }
}

async fn serve(mut stream: TcpStream, actions: watch::Receiver<Actions>) -> Result<()> {
    stream.set_nodelay(true)?;
    let mut action = None;
    loop {
        let length = stream.read_u32().await?;
        let mut packet = vec![0_u8; length as usize];
        stream.read_exact(&mut packet).await?;
        let (code, data) = packet.split_first().context("an empty packet")?;
        match *code {
            b'O' => {
                send(&mut stream, OPTIONS).await?;
                continue;
            }
            // Macros, an abort and the end of the session get no reply.
            b'D' | b'A' | b'Q' => continue,
            b'R' => action = actions.borrow().get(data).cloned(),
            b'E' => match action.take() {
                Some(Action::Delay(pause)) => pause.wait().await,
                Some(Action::Quarantine) => send(&mut stream, QUARANTINE).await?,
                None => {}
            },
            _ => {}
        }
        send(&mut stream, CONTINUE).await?;
    }
}

async fn send(stream: &mut TcpStream, packet: &[u8]) -> Result<()> {
    let length = u32::try_from(packet.len())?.to_be_bytes();
    stream.write_all(&[&length[..], packet].concat()).await?;
    Ok(())
}
