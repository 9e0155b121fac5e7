//! What other servers send, and what arrives.

use std::fmt;

use postino_tests::letter::fresh_id;

/// Its domain has no SPF record.
pub(super) const STRANGER: &str = "stranger@other.test";

/// An address and a HELO name.
pub(super) type Client = (&'static str, &'static str);
/// Exempt from rate limits.
const LOOPBACK: Client = ("127.0.0.1", "mail.other.test");
pub(super) const REPUTABLE: Client = ("192.0.2.1", "mail.other.test");
/// It has neither reverse DNS nor a valid name, so its mail is junk.
pub(super) const NAMELESS: Client = ("192.0.2.2", "nameless");

pub(super) const BODY: &str = "The body of the original.";

/// One transaction with the cluster.
#[derive(Debug, Clone)]
pub(super) struct Mail {
    pub(super) client: Client,
    pub(super) sender: String,
    pub(super) recipients: Vec<String>,
    pub(super) text: String,
}

impl Mail {
    pub(super) fn new(sender: &str, recipients: &[impl ToString]) -> Self {
        let author = match sender {
            "" => "MAILER-DAEMON@other.test",
            _ => sender,
        };
        let id = fresh_id();
        Self {
            client: LOOPBACK,
            sender: sender.to_owned(),
            recipients: recipients.iter().map(ToString::to_string).collect(),
            text: format!(
                "From: <{author}>\r\nMessage-ID: <{id}>\r\nSubject: Hello\r\n\r\n{BODY}\r\n"
            ),
        }
    }

    pub(super) fn by(self, client: Client) -> Self {
        Self { client, ..self }
    }

    pub(super) fn with_field(mut self, name: &str, value: &str) -> Self {
        self.text.insert_str(0, &format!("{name}: {value}\r\n"));
        self
    }
}

/// A message in a mailbox or at another server.
#[derive(Clone)]
pub(super) struct Arrival {
    pub(super) at: String,
    /// `None` at another server.
    pub(super) folder: Option<&'static str>,
    pub(super) sender: String,
    pub(super) text: String,
}

impl Arrival {
    pub(super) fn is_dsn(&self) -> bool {
        self.text.contains("message/delivery-status")
    }

    /// The transaction in which another server forwards it.
    pub(super) fn forwarded_to(&self, target: &str) -> Mail {
        let text = self.text.clone();
        Mail {
            text,
            ..Mail::new(&self.sender, &[target])
        }
    }
}

impl fmt::Debug for Arrival {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [subject, way] = ["Subject", "Delivered-To"].map(|name| fields(&self.text, name));
        write!(
            f,
            "{subject:?} from <{}> at {} after {way:?}",
            self.sender, self.at
        )
    }
}

/// The values of the header fields with this name, from the top.
pub(super) fn fields<'a>(text: &'a str, name: &str) -> Vec<&'a str> {
    let header = text.lines().take_while(|line| !line.is_empty());
    header
        .filter_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
        .collect()
}

/// The sorted local parts of the recipients, one for each arrival: "ann ann bob/Junk".
pub(super) fn places<'a>(arrivals: impl IntoIterator<Item = &'a Arrival>) -> String {
    let place = |it: &Arrival| {
        let name = it.at.split('@').next().unwrap_or_default();
        match it.folder {
            None | Some("INBOX") => name.to_owned(),
            Some(folder) => format!("{name}/{folder}"),
        }
    };
    let mut places: Vec<_> = arrivals.into_iter().map(place).collect();
    places.sort();
    places.join(" ")
}
