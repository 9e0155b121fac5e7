//! A cluster that serves calendars and contacts, and a small DAV client.

use std::net::SocketAddr;

use anyhow::{Result, ensure};
pub use postino_dav::xml::{APPLE, CALDAV, CALENDARSERVER, CARDDAV, DAV, Element};

use crate::cluster::Builder;
use crate::jmap::{Jmap, Reply, basic, http};
use crate::status::{HIGHEST, list, until_status};
use crate::{Cluster, PASSWORD};

/// The header by which the server recognises Thunderbird.
pub const THUNDERBIRD: (&str, &str) = ("User-Agent", "Gecko/20100101 Thunderbird/153.9");

/// Three stores with two account shards at the newest level, and a web listener.
pub struct Site {
    /// The processes.
    pub cluster: Cluster,
    /// The web listener of access-1.
    pub web: SocketAddr,
}

impl Site {
    /// Starts it with the two demo accounts.
    pub async fn start() -> Result<Self> {
        Self::start_with(Cluster::builder()).await
    }

    /// The same, with more settings.
    pub async fn start_with(builder: Builder) -> Result<Self> {
        let builder = builder.set("store.shards", 2);
        let cluster = builder.set("listen.web", "127.0.0.1:0").start().await?;
        until_status(&cluster, "store-1", "the newest level", |status| {
            let shards = list(status, "shards");
            shards.len() > 2 && shards.iter().all(|it| it["level"] == HIGHEST)
        })
        .await?;
        let web = cluster.address("access-1", "web")?;
        Ok(Self { cluster, web })
    }

    /// The output of a command, which must succeed.
    pub async fn run(&self, arguments: &[&str]) -> Result<String> {
        self.cluster.command(arguments).await?.success()
    }

    /// A DAV client of a user with the demo password.
    pub fn dav(&self, user: &str) -> Dav {
        Dav::new(self.web, user, PASSWORD)
    }

    /// A JMAP client of a user with the demo password.
    pub async fn jmap(&self, user: &str) -> Result<Jmap> {
        Jmap::connect(self.web, basic(user, PASSWORD)).await
    }
}

/// A user of the DAV server.
#[derive(Clone)]
pub struct Dav {
    /// The web listener.
    pub server: SocketAddr,
    /// The user's address.
    pub user: String,
    /// The value of the Authorization header.
    pub authorization: String,
}

impl Dav {
    /// A client that uses Basic.
    pub fn new(server: SocketAddr, user: &str, password: &str) -> Self {
        Self {
            server,
            user: user.to_owned(),
            authorization: basic(user, password),
        }
    }

    /// A path below the calendar home, such as `default/a.ics`.
    pub fn calendar(&self, rest: &str) -> String {
        format!("/dav/calendars/{}/{rest}", self.user)
    }

    /// A path below the address book home.
    pub fn book(&self, rest: &str) -> String {
        format!("/dav/addressbooks/{}/{rest}", self.user)
    }

    /// Any request.
    pub async fn send(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Result<Reply> {
        let headers = [&[("Authorization", self.authorization.as_str())], headers].concat();
        http(self.server, method, path, &headers, body.as_bytes()).await
    }

    async fn succeed(&self, method: &str, path: &str, body: &str) -> Result<Reply> {
        let reply = self.send(method, path, &[], body).await?;
        let status = reply.status;
        ensure!(
            status / 100 == 2,
            "{method} {path}: {status} {}",
            reply.text()
        );
        Ok(reply)
    }

    /// A PUT that must succeed.
    pub async fn put(&self, path: &str, object: &str) -> Result<Reply> {
        self.succeed("PUT", path, object).await
    }

    /// The unfolded text of a GET that must succeed.
    pub async fn get(&self, path: &str) -> Result<String> {
        Ok(self
            .succeed("GET", path, "")
            .await?
            .text()
            .replace("\r\n ", ""))
    }

    /// A DELETE that must succeed.
    pub async fn delete(&self, path: &str) -> Result<()> {
        self.succeed("DELETE", path, "").await.map(drop)
    }

    /// A request that must give a multistatus. The body may use the prefixes of [`document`].
    pub async fn multistatus(
        &self,
        method: &str,
        path: &str,
        depth: &str,
        body: &str,
    ) -> Result<Element> {
        let reply = self
            .send(method, path, &[("Depth", depth)], &document(body))
            .await?;
        let status = reply.status;
        ensure!(status == 207, "{method} {path}: {status} {}", reply.text());
        Ok(Element::parse(&reply.body)?)
    }

    /// A PROPFIND for properties such as `<getetag/><C:calendar-data/>`.
    pub async fn propfind(&self, path: &str, depth: &str, properties: &str) -> Result<Element> {
        let body = format!("<propfind><prop>{properties}</prop></propfind>");
        self.multistatus("PROPFIND", path, depth, &body).await
    }

    /// A REPORT with the depth 1.
    pub async fn report(&self, path: &str, body: &str) -> Result<Element> {
        self.multistatus("REPORT", path, "1", body).await
    }

    /// The paths of the members of a collection or home.
    pub async fn list(&self, path: &str) -> Result<Vec<String>> {
        Ok(hrefs(&self.propfind(path, "1", "<getetag/>").await?).split_off(1))
    }
}

/// Declares on the root element DAV as the default namespace, and the prefixes C (CalDAV), CR (CardDAV),
/// CS (CalendarServer) and A (Apple).
pub fn document(body: &str) -> String {
    let (name, rest) = body.split_at(body.find([' ', '/', '>']).unwrap_or(0));
    format!(
        "{name} xmlns='{DAV}' xmlns:C='{CALDAV}' xmlns:CR='{CARDDAV}' xmlns:CS='{CALENDARSERVER}' \
         xmlns:A='{APPLE}'{rest}"
    )
}

/// The paths of the responses of a multistatus.
pub fn hrefs(multistatus: &Element) -> Vec<String> {
    let responses = multistatus.all((DAV, "response"));
    let hrefs = responses.filter_map(|it| it.child((DAV, "href")));
    hrefs.map(|it| it.text().to_owned()).collect()
}

/// An iCalendar object with one event. `lines` are separated by LF, and must have DTSTART.
pub fn event(uid: &str, lines: &str) -> String {
    let text = format!(
        "BEGIN:VCALENDAR\nVERSION:2.0\nPRODID:-//Postino//Tests//EN\nBEGIN:VEVENT\nUID:{uid}\n\
         DTSTAMP:20260101T000000Z\n{}\nEND:VEVENT\nEND:VCALENDAR\n",
        lines.trim()
    );
    text.replace('\n', "\r\n")
}

/// A vCard 3.0. `lines` are separated by LF, and must have FN.
pub fn card(uid: &str, lines: &str) -> String {
    let text = format!(
        "BEGIN:VCARD\nVERSION:3.0\nUID:{uid}\n{}\nEND:VCARD\n",
        lines.trim()
    );
    text.replace('\n', "\r\n")
}
