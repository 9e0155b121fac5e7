//! Each step, in the cluster and in the model.

use anyhow::{Context, Result};

use super::model::{Person, Source, State, with_tag};
use super::{Career, Company, Step};

/// A group for internal senders. Its only member is the first person.
pub(super) const GROUP: &str = "staff@commands.test";
/// The person in the other organisation.
const OUTSIDER: usize = 1;
/// The address that the other organisation's directory claims for that person.
const CLAIMED: &str = "billing@ldap.test";

impl Company {
    /// Adds the domains, and one person who stays in each organisation.
    pub(super) async fn found(&mut self) -> Result<()> {
        use Source::{Commands, Foreign, Ldap, Scim};
        for source in [Commands, Ldap, Scim, Foreign] {
            self.done(&format!("domain add {}", source.domain()))
                .await?;
        }
        let (first, outsider) = (self.world.hire(Ldap, None), self.world.hire(Foreign, None));
        self.connect(&first, "o=test", "").await?;
        let claim = format!("\nmailLocalAddress: {CLAIMED}");
        self.connect(&outsider, "cn=p1,o=test", &claim).await?;
        self.world.addresses.insert(CLAIMED.to_owned(), None);
        self.done(&format!("group add {GROUP} {}", first.address))
            .await
    }

    pub(super) async fn organise(&self) -> Result<()> {
        self.done("organisation add one commands.test ldap.test scim.test")
            .await?;
        self.done("organisation add two foreign.test").await
    }

    pub(super) async fn take(&mut self, step: Step, career: &mut Career) -> Result<()> {
        let (number, person) = (career.person, self.world.people[career.person].clone());
        let address = &person.address;
        if matches!(step, Step::Rename | Step::Restore) {
            self.seen.clear();
        }
        match step {
            Step::Organise => self.organise().await?,
            Step::Hire => {
                let new = self.world.hire(career.source, None);
                career.person = new.number;
                self.create(&new).await?;
            }
            Step::Split => career.person = self.move_in().await?,
            Step::Switch => self.switch(&person).await?,
            Step::Tie => self.tie(&person).await?,
            Step::Rename => {
                let new = self.world.new_address(person.source);
                self.readdress(&person, &new).await?;
                self.world.addresses.insert(new.clone(), Some(number));
                self.world.people[number].address = new;
                career.vacated.clone_from(address);
            }
            Step::Reuse => {
                // A directory or provider takes a former address by itself.
                if person.source == Source::Commands && person.state != State::Removed {
                    self.done(&format!("alias remove {}", career.vacated))
                        .await?;
                }
                let new = self.world.hire(career.source, Some(career.vacated.clone()));
                career.successor = new.number;
                self.create(&new).await?;
                self.check_refused(&person, &new.address).await?;
            }
            Step::Remove => {
                let access = self.open_access(&person).await?;
                self.remove(&person).await?;
                self.world.people[number].state = State::Removed;
                career.vacated.clone_from(address);
                self.check_ended(access).await?;
            }
            Step::Restore => {
                let successor = self.world.people[career.successor].clone();
                self.remove(&successor).await?;
                self.purge_latest(address).await?;
                self.world.people[successor.number].state = State::Removed;
                self.restore(&person).await?;
                self.world.people[number].state = State::Active;
                self.world.addresses.insert(address.clone(), Some(number));
                self.check_refused(&successor, address).await?;
            }
            Step::Purge => {
                self.done(&format!("account purge {address}")).await?;
                self.check_cancelled(number).await?;
            }
            Step::Reset => {
                let access = self.open_access(&person).await?;
                self.reset(number).await?;
                self.check_ended(access).await?;
            }
            Step::Disable => {
                let access = self.open_access(&person).await?;
                let scheduled = self.schedule(&person).await?;
                self.disable(&person).await?;
                self.world.people[number].state = State::Disabled;
                self.check_unsent(scheduled).await?;
                self.check_ended(access).await?;
            }
            Step::Enable => {
                self.enable(&person).await?;
                self.world.people[number].state = State::Active;
            }
            Step::Hold => {
                self.done(&format!("hold add {address} --reason case"))
                    .await?;
            }
            Step::Claim => {
                let is_taken = self.claim(&person).await?;
                self.expect(!is_taken, || {
                    format!("another person got the held mailbox {address}")
                });
                if is_taken && person.source == Source::Unlinked {
                    self.world.people[number].state = State::Disabled;
                }
            }
            Step::Secure => self.secure(&person).await?,
            Step::Offboard => self.offboard(&person).await?,
        }
        Ok(())
    }

    async fn reset(&mut self, person: usize) -> Result<()> {
        self.world.people[person].password += "-new";
        self.set_password(&self.world.people[person]).await
    }

    async fn purge_latest(&self, address: &str) -> Result<()> {
        let removed = self.site.json("account removed").await?;
        let removed = removed.as_array().context("a list")?.iter();
        let ids = removed.filter(|it| it["address"] == address);
        let id = ids.filter_map(|it| it["account"].as_u64()).max();
        let id = id.context("a removed account")?;
        self.done(&format!("account purge {address} --id {id}"))
            .await
    }

    /// A random person of the same organisation.
    fn colleague(&mut self, person: &Person, fits: impl Fn(&Person) -> bool) -> Result<Person> {
        let mut all = self.world.active();
        all.retain(|it| ![person.number, OUTSIDER].contains(&it.number) && fits(it));
        self.random.choice(all).context("a colleague")
    }

    async fn tie(&mut self, person: &Person) -> Result<()> {
        let (number, address) = (person.number, &person.address);
        let alias = self.world.new_address(person.source);
        self.done(&format!("alias add {alias} {address}")).await?;
        self.world.addresses.insert(alias, Some(number));

        let from = self.colleague(person, |it| it.forwards_to.is_none());
        if let Ok(from) = from {
            let target = match number % 2 {
                0 => with_tag(address),
                _ => address.clone(),
            };
            self.done(&format!("account forward set {} {target}", from.address))
                .await?;
            self.world.people[from.number].forwards_to = Some(number);
        }

        let script = self.site.0.path().join("private.sieve");
        let text = format!("require \"copy\"; redirect :copy \"p{number}@far.test\";");
        std::fs::write(&script, text)?;
        self.done(&format!(
            "sieve put {address} {} --activate",
            script.display()
        ))
        .await?;
        self.world.people[number].redirects = true;

        let other = self.colleague(person, |_| true)?;
        for (owner, grantee) in [(person, &other), (&other, person)] {
            let pair = format!("{} {}", owner.address, grantee.address);
            self.done(&format!("share add {pair} --rights read --send-as"))
                .await?;
            let owner = &mut self.world.people[owner.number];
            owner.readers.insert(grantee.number);
            owner.calendar_readers.insert(grantee.number);
            owner.senders.insert(grantee.number);
        }
        let (reader, outsider) = (
            self.colleague(person, |_| true)?,
            self.world.people[OUTSIDER].clone(),
        );
        for (owner, grantee) in [(person, &reader), (person, &outsider), (&outsider, person)] {
            self.set_acl(owner, grantee).await?;
        }

        let other = self.colleague(person, |_| true)?;
        self.invite(person, &other).await?;
        self.invite(&other, person).await
    }

    async fn set_acl(&mut self, owner: &Person, grantee: &Person) -> Result<()> {
        let mut imap = self.site.login(&owner.address, &owner.password).await?;
        let command = format!("SETACL INBOX {} lr", grantee.address);
        let is_shared = imap.command(&command).await?.tagged.starts_with("OK");
        let is_allowed = ![owner.number, grantee.number].contains(&OUTSIDER);
        self.expect(is_shared == is_allowed, || {
            format!("{} ran {command}; shared: {is_shared}", owner.address)
        });
        if is_shared {
            let readers = &mut self.world.people[owner.number].readers;
            readers.insert(grantee.number);
        }
        Ok(())
    }

    async fn secure(&mut self, person: &Person) -> Result<()> {
        let access = self.open_access(person).await?;
        self.done(&format!("account secure {}", person.address))
            .await?;
        let secured = &mut self.world.people[person.number];
        (secured.forwards_to, secured.redirects) = (None, false);
        secured.readers.clear();
        secured.calendar_readers.clear();
        secured.senders.clear();
        self.check_ended(access).await?;
        self.reset(person.number).await?;
        self.done(&format!("account enable {}", person.address))
            .await
    }

    async fn offboard(&mut self, person: &Person) -> Result<()> {
        let (access, heir) = (
            self.open_access(person).await?,
            self.world.people[0].clone(),
        );
        let (number, pair) = (
            person.number,
            format!("{} --to {}", person.address, heir.address),
        );
        self.done(&format!("account offboard {pair}")).await?;
        let leaver = &mut self.world.people[number];
        leaver.state = State::Offboarded;
        (leaver.forwards_to, leaver.redirects) = (None, false);
        leaver.readers.insert(heir.number);
        leaver.calendar_readers.insert(heir.number);
        leaver.senders.insert(heir.number);
        self.world.meetings.retain(|it| it.organiser != number);
        self.check_ended(access).await
    }
}
