//! What to do after a refusal, where the refusal itself does not say.

use postino_client::CallError;
use postino_proto::FaultKind;
use postino_store::backup::BackupError;
use tonic::Code;

use super::AdminError;

pub(super) const DOMAINS: &str =
    "postino domain list shows the domains that there are; postino domain add makes one";
pub(super) const ACCOUNTS: &str = "postino account list shows the accounts that there are";
pub(super) const ADDRESSES: &str =
    "postino account list and postino alias list show the addresses that are taken";
pub(super) const ALIASES: &str = "postino alias list shows the aliases that there are";
pub(super) const APP_PASSWORDS: &str =
    "postino account app-password list ADDRESS shows those that there are";
pub(super) const LETTERS: &str = "postino queue list shows the letters that wait; postino trace QUEUE-ID \
                                  tells what became of one that does not";
pub(super) const CERTIFICATE: &str = "show the operator's: --certificate, --key and --authorities, or \
                                      POSTINO_CERTIFICATE, POSTINO_KEY and POSTINO_AUTHORITIES; the \
                                      systemd unit keeps them in /var/lib/postino/certificates";

impl AdminError {
    /// The same, with what to do if something is missing, or is there already.
    pub(super) fn or_see(self, missing: &'static str, existing: &'static str) -> Self {
        let next = match self.code() {
            Some(Code::NotFound) => missing,
            Some(Code::AlreadyExists) => existing,
            _ => return self,
        };
        let error = Box::new(self);
        Self::Known { error, next }
    }

    /// What to do next.
    pub fn next_step(&self) -> Option<String> {
        let step = match self {
            Self::Known { next, .. } => *next,
            Self::Call(CallError::Unavailable(_)) => {
                "postino cluster status says which nodes are up; --endpoint asks another one. A system \
                 whose processes show certificates wants yours: --certificate, --key, --authorities"
            }
            Self::Call(CallError::Unknown(_)) => {
                "it may have been done: look before you repeat it (postino audit list says what was asked)"
            }
            Self::Call(error) if error.fault() == Some(FaultKind::OverQuota) => {
                "postino account quota ADDRESS SIZE gives the account more room"
            }
            // Too much to do, or something moves.
            Self::Call(error) if error.fault().is_some() && error.is_temporary() => {
                "try again in a moment; postino cluster status says how the nodes are"
            }
            Self::Certificate(_) => {
                "postino certificates DIR makes certificates; --certificate, --key and --authorities name \
                 yours"
            }
            _ => match self.code() {
                Some(Code::InvalidArgument) => "the same command with --help says what it takes",
                Some(Code::ResourceExhausted | Code::Aborted) => {
                    "try again in a moment; postino cluster status says how the nodes are"
                }
                Some(Code::PermissionDenied) => {
                    "show the operator's certificate: --certificate, --key, --authorities (postino \
                     certificates makes one); if you do, a node runs an older build, which does not know \
                     this yet"
                }
                // The last two: a connection broke, or the time for an answer was over.
                Some(
                    Code::Unavailable | Code::DeadlineExceeded | Code::Unknown | Code::Cancelled,
                ) => {
                    "try again; if that does not help, postino cluster status says which nodes are up, and \
                     --endpoint asks another one"
                }
                Some(Code::Unimplemented) => {
                    "the node runs an older build: ask another one (--endpoint), or upgrade it"
                }
                Some(Code::Internal | Code::DataLoss) => "the log of the node says more",
                _ => return None,
            },
        };
        Some(step.to_owned())
    }

    /// The code of gRPC, if a node has refused with one.
    pub(super) fn code(&self) -> Option<Code> {
        match self {
            Self::Call(error) => error.code(),
            Self::Node(status) | Self::Backup(BackupError::Node { status, .. }) => {
                Some(status.code())
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::Fault;
    use tonic::Status;

    use super::*;

    #[test]
    fn who_names_what_is_not_there_is_told_what_there_is() {
        let see = |status: Status| AdminError::from(status).or_see(DOMAINS, ACCOUNTS);
        let missing = see(Status::not_found("there is no such domain"));
        assert_eq!(missing.to_string(), "there is no such domain");
        assert_eq!(missing.next_step().as_deref(), Some(DOMAINS));
        let existing = see(Status::already_exists("the account exists"));
        assert_eq!(existing.next_step().as_deref(), Some(ACCOUNTS));
        // What says itself what to do needs nothing more.
        assert_eq!(
            see(Status::failed_precondition("remove them first")).next_step(),
            None
        );
        let denied = see(Status::permission_denied("access may not")).next_step();
        assert!(denied.is_some_and(|next| next.contains("--certificate")));
        let gone = AdminError::from(CallError::Unavailable("refused".into()));
        assert!(gone.next_step().is_some());
    }

    /// Only that the connection had broken was said.
    #[test]
    fn who_loses_a_node_on_the_way_is_told_what_to_do() {
        let broken = || Status::unknown("error reading a body from connection");
        let backup = BackupError::Node {
            what: "shard 3".to_owned(),
            status: broken(),
        };
        for error in [AdminError::from(broken()), AdminError::from(backup)] {
            let next = error.next_step();
            assert!(next.is_some_and(|next| next.contains("try again")));
        }
    }

    #[test]
    fn who_cannot_go_on_is_told_how() {
        let next = |kind| {
            let error = CallError::from(Fault::new(kind, "why"));
            AdminError::from(error).next_step().unwrap_or_default()
        };
        assert!(next(FaultKind::OverQuota).contains("account quota"));
        assert!(next(FaultKind::Overloaded).contains("try again"));
        let wrong = AdminError::from(Status::invalid_argument("mail shards are 1 to 16"));
        assert!(
            wrong
                .next_step()
                .is_some_and(|next| next.contains("--help"))
        );
    }
}
