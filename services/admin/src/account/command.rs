//! All subcommands of `postino account`. The released [`AccountAction`] cannot get variants or fields.

use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, Subcommand};

use super::deleted_mail::{self, RecoverArgs};
use super::forward_outside::{self, OutsideAction};
use super::limits::{self, AccountLimitsArgs};
use super::names::{self, ProfileArgs};
use super::offboarding::{self, ConvertArgs, OffboardArgs};
use super::removal::{self, RemovedArgs};
use super::source::{self, AdoptionArgs};
use super::spam::{self, SpamDelivery};
use super::vacation::{self, VacationAction};
use super::{AccountAction, one_time, recent_logins, show};
use crate::next_step::{ACCOUNTS, ADDRESSES, DOMAINS};
use crate::split::{self, switch::SwitchArgs};
use crate::target::Target;
use crate::{AdminError, confirmation};

/// All subcommands of `postino account`.
#[derive(Debug)]
pub struct AccountCommand {
    action: Action,
    /// Whether `remove` has `--purge`.
    purge: bool,
    /// More flags of `add`.
    profile: ProfileArgs,
    /// Whether `add` or `passwd` has `--one-time`.
    one_time: bool,
}

#[derive(Debug, Subcommand)]
enum Action {
    #[command(flatten)]
    Account(AccountAction),
    /// Show an account: its state, quota, usage, forwarding, aliases, groups and app passwords.
    Show {
        /// The account's address.
        address: String,
    },
    /// Give an account another address. It keeps its mail and passwords; the old address becomes an alias.
    Rename {
        /// The account's address.
        old: String,
        /// The new address and login name, in a hosted domain.
        new: String,
    },
    /// In a split domain, deliver the mail of accounts here, and print the forwarding for the old server.
    Switch(SwitchArgs),
    /// Offboard a leaver: end all access, share the mailbox with a colleague, and hand over the meetings.
    Offboard(OffboardArgs),
    /// Turn an account into a shared mailbox, a room or a user. It keeps its mail, and its logins end.
    Convert(ConvertArgs),
    /// Set an account's display name.
    Name {
        /// The account's address.
        address: String,
        /// The display name. An empty one removes it.
        name: String,
    },
    /// Show or set the time zone of a room's all-day bookings.
    TimeZone {
        /// The room's address.
        address: String,
        /// A name such as Europe/Rome. An empty one removes the zone.
        zone: Option<String>,
    },
    /// Show or set an account's own limits on remote recipients.
    Limits(AccountLimitsArgs),
    /// Show or set whether an account's spam goes to Junk, or to INBOX with a tag.
    Spam {
        /// The account's address.
        address: String,
        /// What to do with its spam.
        choice: Option<SpamDelivery>,
    },
    /// List an account's recent logins and failures, with any throttling.
    Logins {
        /// The account's address.
        address: String,
    },
    /// Let throttled clients log in to an account again, and forget its wrong passwords.
    Unthrottle {
        /// The account's address.
        address: String,
        /// Exempt only the client with this IP address.
        #[arg(long, value_name = "IP")]
        client: Option<std::net::IpAddr>,
    },
    /// Show or set the vacation reply that the user has in web mail.
    Vacation {
        #[command(subcommand)]
        action: VacationAction,
    },
    /// Allow or refuse that LDAP, SCIM or single sign-on links an account to the user with its address.
    Adoption(AdoptionArgs),
    /// Remove a linked account's local password, so that the directory's password applies again.
    ClearPassword {
        /// The account's address.
        address: String,
    },
    /// After a stolen password: end all logins, hold queued mail, and suspend all that passes mail on.
    Secure {
        /// The account's address.
        address: String,
        /// List the steps, and change nothing.
        #[arg(long)]
        dry_run: bool,
    },
    /// More subcommands of `forward`.
    #[command(skip)]
    Outside(OutsideAction),
    /// Bring back deleted mail, to its mailboxes and with its flags.
    Recover(RecoverArgs),
    /// List the removed accounts that can still be restored.
    Removed {
        /// List only the accounts of this domain.
        #[arg(long)]
        domain: Option<postino_types::Domain>,
    },
    /// Bring back a removed account, with its mail, passwords and filters.
    Restore(RemovedArgs),
    /// Erase a removed account at once, or the deleted mail of an account.
    Purge {
        #[command(flatten)]
        account: RemovedArgs,
        /// Erase the recoverable mail of an account that is in use. Its mailboxes do not change.
        #[arg(long, conflicts_with = "id")]
        deleted_mail: bool,
        /// Do not ask for confirmation. The command asks only on a terminal.
        #[arg(long)]
        yes: bool,
    },
}

impl FromArgMatches for AccountCommand {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let remove = matches.subcommand_matches("remove");
        let forward = matches.subcommand_matches("forward");
        let is_outside = |it: &&ArgMatches| {
            it.subcommand_name()
                .is_some_and(OutsideAction::has_subcommand)
        };
        let profile = matches
            .subcommand_matches("add")
            .map(ProfileArgs::from_arg_matches);
        Ok(Self {
            profile: profile.transpose()?.unwrap_or_default(),
            action: match forward.filter(is_outside) {
                Some(forward) => Action::Outside(OutsideAction::from_arg_matches(forward)?),
                None => Action::from_arg_matches(matches)?,
            },
            one_time: ["add", "passwd"]
                .into_iter()
                .filter_map(|name| matches.subcommand_matches(name))
                .any(|it| it.get_flag(one_time::FLAG)),
            purge: remove.is_some_and(|remove| remove.get_flag("purge")),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Subcommand for AccountCommand {
    fn augment_subcommands(command: Command) -> Command {
        let purge = Arg::new("purge")
            .long("purge")
            .action(ArgAction::SetTrue)
            .help("Erase the account at once, so that it cannot be restored");
        Action::augment_subcommands(command)
            .mut_subcommand("remove", |it| it.arg(purge))
            .mut_subcommand("forward", OutsideAction::augment_subcommands)
            .mut_subcommand("add", ProfileArgs::augment_args)
            .mut_subcommand("add", |it| {
                it.arg(one_time::flag().conflicts_with_all(["shared", "room", "external"]))
            })
            .mut_subcommand("passwd", |it| it.arg(one_time::flag()))
    }

    fn augment_subcommands_for_update(command: Command) -> Command {
        Self::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        Action::has_subcommand(name)
    }
}

impl AccountCommand {
    /// Runs `postino account`.
    #[postino_boxed::boxed(local)]
    pub async fn run(self, target: Target) -> Result<(), AdminError> {
        let Action::Account(AccountAction::Add { address, .. }) = &self.action else {
            return self.act(target).await;
        };
        let address = address.clone();
        self.act(target.clone()).await?;
        split::note_new_account(&target, &address).await;
        Ok(())
    }

    async fn act(self, target: Target) -> Result<(), AdminError> {
        let asks = |yes: bool| !yes && confirmation::is_interactive(&target);
        let done = match self.action {
            Action::Account(AccountAction::Add { address, .. }) if self.one_time => {
                let name = self.profile.name.unwrap_or_default();
                let added = one_time::add(&target, address, name).await;
                return added.map_err(|error| error.or_see(DOMAINS, ADDRESSES));
            }
            Action::Account(AccountAction::Passwd {
                address,
                revoke_app_passwords,
                ..
            }) if self.one_time => one_time::reset(&target, address, revoke_app_passwords).await,
            Action::Limits(arguments) => limits::run(&target, arguments).await,
            Action::Spam { address, choice } => spam::run(&target, address, choice).await,
            Action::Logins { address } => recent_logins::list(&target, address).await,
            Action::Unthrottle { address, client } => {
                recent_logins::unthrottle(&target, address, client).await
            }
            Action::Vacation { action } => vacation::run(&target, action).await,
            Action::Account(AccountAction::Remove { address, yes }) if self.purge => {
                if asks(yes) {
                    confirmation::account(&target, &address, None).await?;
                }
                removal::erase(&target, &address).await
            }
            Action::Account(AccountAction::Add {
                address,
                password_stdin,
            }) if self.profile != ProfileArgs::default() => {
                let added =
                    names::add_account(&target, address, self.profile, password_stdin).await;
                return added.map_err(|error| error.or_see(DOMAINS, ADDRESSES));
            }
            Action::Rename { old, new } => {
                let renamed = names::rename_account(&target, &old, &new).await;
                return renamed.map_err(|error| error.or_see(ACCOUNTS, ADDRESSES));
            }
            Action::Switch(arguments) => split::switch::run(&target, arguments).await,
            Action::Offboard(arguments) => offboarding::offboard(&target, arguments).await,
            Action::Convert(arguments) => offboarding::convert(&target, arguments).await,
            Action::TimeZone { address, zone } => {
                super::room::time_zone(&target, &address, zone).await
            }
            Action::Show { address } => show::show(&target, &address).await,
            Action::Name { address, name } => names::set_name(&target, address, name).await,
            Action::Account(action) => return super::run(action, target).await,
            Action::Adoption(arguments) => source::set_adoption(&target, arguments).await,
            Action::ClearPassword { address } => source::remove_password(&target, address).await,
            Action::Secure { address, dry_run } => {
                super::secure::run(&target, address, dry_run).await
            }
            Action::Outside(action) => {
                let done = forward_outside::run(&target, action).await;
                return done.map_err(|error| error.or_see(DOMAINS, DOMAINS));
            }
            Action::Recover(arguments) => deleted_mail::recover(&target, arguments).await,
            Action::Removed { domain } => removal::list(&target, domain).await,
            Action::Restore(account) => removal::restore(&target, account).await,
            Action::Purge {
                account,
                deleted_mail: true,
                yes,
            } => {
                let address = &account.address;
                if asks(yes) {
                    confirmation::confirm(&format!(
                        "Permanently erase the deleted mail of {address}?"
                    ))?;
                }
                deleted_mail::purge(&target, address).await
            }
            Action::Purge { account, yes, .. } => {
                let address = &account.address;
                if asks(yes) {
                    confirmation::confirm(&format!(
                        "Permanently erase the removed account {address}?"
                    ))?;
                }
                removal::purge(&target, account).await
            }
        };
        done.map_err(|error| error.or_see(ACCOUNTS, ACCOUNTS))
    }
}
