//! What a lenient session overlooks in a command.

use super::session::{Hello, Session};
use crate::client::Protocol;
use crate::command::parse_leniently;
use crate::{ClientName, Command, CommandError, Syntax};

impl Session {
    /// Parses a command line. A lenient session also supplies the hello that the client skipped.
    pub(super) fn read_command(&mut self, line: &[u8]) -> Result<Command, CommandError> {
        if self.syntax == Syntax::Strict {
            return Command::parse(line);
        }
        let mut command = parse_leniently(line, &self.settings.hostname)?;
        let needs_hello = matches!(command, Command::Mail(_) | Command::Auth(_));
        // Without LHLO, a client may not know that LMTP answers the data once for each recipient.
        if needs_hello && self.hello.is_none() && self.protocol == Protocol::Smtp {
            self.hello = Some(Hello::Helo(ClientName::new("unknown")?));
        }
        if let Command::Mail(mail) = &mut command {
            // A server may always disregard `AUTH=` (RFC 4954 section 5).
            mail.submitter = None;
        }
        Ok(command)
    }
}
