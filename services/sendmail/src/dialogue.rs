//! `-bs`: an SMTP session on standard input and output, which Symfony Mailer and Laravel use.

use std::io::{BufRead, Read, Write};

use postino_types::{EmailAddress, ReversePath};

use crate::arguments::End;
use crate::envelope::{Dsn, Envelope};
use crate::error::Error;
use crate::input::{Input, without_end};
use crate::message::Message;
use crate::names::mailboxes;
use crate::submission::Submitter;

/// RFC 5321 section 4.5.3.1.4 allows 512 octets, and extensions add to that.
const MAX_COMMAND: u64 = 4096;
const OK: &str = "250 2.0.0 Ok";

/// A transaction that `MAIL` has begun.
struct Transaction {
    sender: ReversePath,
    recipients: Vec<EmailAddress>,
    has_recipient: bool,
}

pub(crate) fn serve(
    submitter: &Submitter<'_>,
    mut input: impl BufRead,
    mut output: impl Write,
) -> Result<(), Error> {
    let mut reply = |text: &str| write!(output, "{text}\r\n").and_then(|()| output.flush());
    let (names, mut open, mut line) = (&submitter.names, None, Vec::new());
    reply(&format!("220 {} ESMTP Postino", names.domain))?;
    while Read::take(&mut input, MAX_COMMAND).read_until(b'\n', &mut line)? > 0 {
        let command = String::from_utf8_lossy(without_end(&line)).into_owned();
        line.clear();
        let (verb, argument) = command.split_once(' ').unwrap_or((&command, ""));
        let answer = match (verb.to_ascii_uppercase().as_str(), open.take()) {
            ("QUIT", _) => return Ok(reply("221 2.0.0 Bye")?),
            ("EHLO", _) => Ok("250-localhost\r\n250-8BITMIME\r\n250 SMTPUTF8"),
            ("HELO" | "RSET", _) => Ok(OK),
            ("MAIL", None) => names.sender(path(argument)).map(|sender| {
                open = Some(Transaction {
                    sender,
                    recipients: Vec::new(),
                    has_recipient: false,
                });
                OK
            }),
            ("RCPT", Some(transaction)) => {
                let transaction = open.insert(transaction);
                match mailboxes(path(argument).as_bytes()) {
                    named if named.len() == 1 => names.recipients(named).map(|found| {
                        transaction.recipients.extend(found);
                        transaction.has_recipient = true;
                        OK
                    }),
                    _ => Ok("501 5.1.3 The recipient address is not valid"),
                }
            }
            ("DATA", Some(transaction)) if transaction.has_recipient => {
                reply("354 End data with <CR><LF>.<CR><LF>")?;
                let message = data(&mut input)?;
                let envelope = Envelope {
                    sender: transaction.sender,
                    recipients: transaction.recipients,
                    dsn: Dsn::default(),
                };
                submitter.submit(envelope, message, None).map(|()| OK)
            }
            (verb, unchanged) => {
                open = unchanged;
                Ok(match verb {
                    "NOOP" => OK,
                    "MAIL" | "RCPT" | "DATA" => "503 5.5.1 Bad sequence of commands",
                    _ => "502 5.5.2 Unknown command",
                })
            }
        };
        match answer {
            Ok(text) => reply(text)?,
            Err(error) => reply(&refusal(&error))?,
        }
    }
    Ok(())
}

/// The address in `FROM:<address> PARAMETERS`.
fn path(argument: &str) -> &str {
    let rest = argument.split_once(':').map_or("", |(_, rest)| rest.trim());
    match rest.rfind('>') {
        Some(end) => &rest[..=end],
        None => rest.split(' ').next().unwrap_or_default(),
    }
}

/// Reads up to the final dot (RFC 5321 section 4.5.2). A message without one is not sent.
fn data(input: impl BufRead) -> Result<Message, Error> {
    let input = Input::read(input, End::Dot)?;
    if !input.has_final_dot {
        let text = "the input ended before the final dot";
        return Err(Error::Data(text.to_owned()));
    }
    let lines = input.lines();
    Ok(Message::of_lines(
        lines.map(|line| line.strip_prefix(b".").unwrap_or(line)),
    ))
}

fn refusal(error: &Error) -> String {
    let code = match error {
        Error::Temporary(_) | Error::Io(_) | Error::Settings(_) => "451 4.3.0",
        _ => "550 5.0.0",
    };
    format!(
        "{code} {}",
        error.to_string().replace(char::is_control, " ")
    )
}
