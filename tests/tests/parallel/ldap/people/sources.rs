//! The same change of a person, by the command line, LDAP or SCIM.

use anyhow::{Result, ensure};
use postino_tests::jmap::{Reply, http, text};
use postino_tests::process::binary;
use postino_tests::program::run_with;
use serde_json::{Value, json};

use super::super::slapd::{delete, set, user};
use super::model::{Person, Source};
use super::{Company, SECRET};

fn name(person: &Person) -> String {
    format!("p{}", person.number)
}

fn entry(person: &Person, more: &str) -> String {
    let entry = user(&name(person), &format!("mail: {}{more}", person.address));
    entry.replace(SECRET, &person.password)
}

impl Company {
    async fn scim(&self, method: &str, path: &str, body: &str) -> Result<Reply> {
        let authorization = format!("Bearer {}", self.token);
        let headers = [
            ("Authorization", authorization.as_str()),
            ("Content-Type", "application/scim+json"),
        ];
        let path = format!("/scim/v2/Users{path}");
        http(self.web, method, &path, &headers, body.as_bytes()).await
    }

    async fn try_patch(&self, person: &Person, value: Value) -> Result<Reply> {
        let body = json!({"Operations": [{"op": "replace", "value": value}]});
        let path = format!("/{}", person.scim_id);
        self.scim("PATCH", &path, &body.to_string()).await
    }

    async fn patch(&self, person: &Person, value: Value) -> Result<()> {
        let reply = self.try_patch(person, value).await?;
        ensure!(reply.status == 200, "{}", reply.text());
        Ok(())
    }

    async fn sync(&self, record: String) -> Result<()> {
        self.slapd.change(&[record]).await?;
        self.done("directory sync ldap.test").await
    }

    pub(super) async fn done(&self, command: &str) -> Result<()> {
        self.site.done(command).await.map(drop)
    }

    /// Runs a command that reads the person's password.
    async fn with_password(&self, action: &str, person: &Person) -> Result<()> {
        let cluster = &self.site.0;
        let file = |name: &str| cluster.certificates().join(name).display().to_string();
        let arguments = [
            "account".to_owned(),
            action.to_owned(),
            person.address.clone(),
            format!("--endpoint=http://{}", cluster.address("store-1", "admin")?),
            format!("--certificate={}", file("admin.pem")),
            format!("--key={}", file("admin.key")),
            format!("--authorities={}", file("authority.pem")),
        ];
        let arguments = arguments.each_ref().map(String::as_str);
        let (program, input) = (binary()?, format!("{}\n", person.password));
        let output = run_with(&program.to_string_lossy(), &arguments, input.as_bytes()).await?;
        output.success().map(drop)
    }

    /// Adds the first user of a domain's directory, and connects it. Entries have their `uid` as id, so that a
    /// deleted one can return.
    pub(super) async fn connect(&self, person: &Person, base: &str, more: &str) -> Result<()> {
        self.slapd.change(&[entry(person, more)]).await?;
        let (domain, server) = (person.source.domain(), self.slapd.port.address());
        self.done(&format!(
            "directory add {domain} --url=ldap://{server} --plaintext --base-dn={base} --id-attribute=uid \
             --interval=0s --bind-dn=cn=reader,o=test {}",
            self.site.password_flag(SECRET)?
        ))
        .await?;
        self.done(&format!("directory sync {domain}")).await
    }

    pub(super) async fn create(&mut self, person: &Person) -> Result<()> {
        match person.source {
            Source::Ldap => self.sync(entry(person, "")).await,
            Source::Scim => {
                let user = json!({
                    "userName": person.address, "externalId": name(person), "password": person.password,
                });
                let reply = self.scim("POST", "", &user.to_string()).await?;
                ensure!(reply.status == 201, "{}", reply.text());
                self.world.people[person.number].scim_id = text(&reply.json()["id"])?;
                Ok(())
            }
            _ => self.with_password("add", person).await,
        }
    }

    pub(super) async fn readdress(&self, person: &Person, address: &str) -> Result<()> {
        match person.source {
            Source::Ldap => self.sync(set(&name(person), "mail", &[address])).await,
            Source::Scim => self.patch(person, json!({"userName": address})).await,
            _ => {
                self.done(&format!("account rename {} {address}", person.address))
                    .await
            }
        }
    }

    pub(super) async fn set_password(&self, person: &Person) -> Result<()> {
        let password = person.password.as_str();
        match person.source {
            Source::Ldap => {
                self.sync(set(&name(person), "userPassword", &[password]))
                    .await
            }
            Source::Scim => self.patch(person, json!({"password": password})).await,
            _ => self.with_password("passwd", person).await,
        }
    }

    pub(super) async fn disable(&self, person: &Person) -> Result<()> {
        match person.source {
            Source::Ldap => {
                let lock = set(&name(person), "pwdAccountLockedTime", &["000001010000Z"]);
                self.sync(lock).await
            }
            Source::Scim => self.patch(person, json!({"active": false})).await,
            _ => {
                self.done(&format!("account disable {}", person.address))
                    .await
            }
        }
    }

    pub(super) async fn enable(&self, person: &Person) -> Result<()> {
        match person.source {
            Source::Ldap => {
                self.sync(set(&name(person), "pwdAccountLockedTime", &[]))
                    .await
            }
            Source::Scim => self.patch(person, json!({"active": true})).await,
            _ => {
                self.done(&format!("account enable {}", person.address))
                    .await
            }
        }
    }

    pub(super) async fn remove(&self, person: &Person) -> Result<()> {
        if person.source == Source::Scim {
            let path = format!("/{}", person.scim_id);
            let reply = self.scim("DELETE", &path, "").await?;
            ensure!(reply.status == 204, "{}", reply.text());
            return Ok(());
        }
        if person.source == Source::Ldap {
            self.sync(delete(&name(person))).await?;
        }
        self.done(&format!("account remove {}", person.address))
            .await
    }

    /// Restores the only removed account of the person's address.
    pub(super) async fn restore(&self, person: &Person) -> Result<()> {
        self.done(&format!("account restore {}", person.address))
            .await?;
        match person.source {
            Source::Ldap => self.sync(entry(person, "")).await,
            Source::Scim => self.enable(person).await,
            _ => Ok(()),
        }
    }

    /// The source presents somebody else under the person's address. Returns whether that one can log in.
    pub(super) async fn claim(&self, person: &Person) -> Result<bool> {
        let other = Person {
            number: 1000 + person.number,
            password: "Another-person-9-walnut".to_owned(),
            ..person.clone()
        };
        if person.source == Source::Scim {
            let value = json!({"externalId": name(&other), "active": true});
            return Ok(self.try_patch(person, value).await?.status != 409);
        }
        self.slapd.change(&[entry(&other, "")]).await?;
        // It reports the entry as a problem.
        let sync = ["directory", "sync", "ldap.test"];
        self.site.0.command(&sync).await?;
        let login = self.site.login(&other.address, &other.password).await;
        self.sync(delete(&name(&other))).await?;
        Ok(login.is_ok())
    }
}
