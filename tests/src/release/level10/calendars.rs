//! A contact of more than 1 MiB, the meeting of an erased account, and reminders by Web Push.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::net::TcpStream;

use super::{SAM, UNA};
use crate::dav::{card, event};
use crate::jmap::text;
use crate::pki::Ca;
use crate::process::Process;
use crate::release::{PEERS, System, date, now};
use crate::status::list;
use crate::wait::{seconds, until};

const PORT: u16 = 2082;
/// A push service that prints each message. Its arguments are the host, the port, the certificate and the key.
const PUSH_SERVICE: &str = r#"
import http.server, socketserver, ssl, sys
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.rfile.read(int(self.headers["Content-Length"])).decode(), flush=True)
        self.send_response(201)
        self.send_header("Content-Length", "0")
        self.end_headers()
socketserver.TCPServer.allow_reuse_address = True
server = socketserver.TCPServer((sys.argv[1], int(sys.argv[2])), Handler)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(sys.argv[3], sys.argv[4])
server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
"#;
const ERASED: &str = "erased@firm.test";

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Calendars {
    /// When Una's subscription to reminders ends, as Unix time in seconds.
    expires: u64,
}

impl Calendars {
    /// The caller has locked [`PEERS`].
    pub(super) async fn fill(system: System<'_>, ca: &Ca) -> Result<Self> {
        let una = system.dav(UNA)?;
        una.put(
            &una.book("default/large.vcf"),
            &card("large", &large_contact()),
        )
        .await?;

        system.add_account(ERASED).await?;
        let organiser = system.dav(ERASED)?;
        let meeting = format!(
            "DTSTART:20910102T100000Z\nDURATION:PT1H\nSUMMARY:Plans\nORGANIZER:mailto:{ERASED}\n\
             ATTENDEE;PARTSTAT=NEEDS-ACTION:mailto:{SAM}"
        );
        organiser
            .put(
                &organiser.calendar("default/plans.ics"),
                &event("plans", &meeting),
            )
            .await?;
        until_sams_meeting_has(system, "NEEDS-ACTION").await?;
        system
            .run(&format!("account remove {ERASED} --purge"))
            .await?;
        until_sams_meeting_has(system, "STATUS:CANCELLED").await?;

        let expires = now()? + 29 * 86_400;
        remind(system, ca, expires).await?;
        Ok(Self { expires })
    }

    pub(super) async fn check(&self, system: System<'_>) -> Result<()> {
        let una = system.dav(UNA)?;
        let contact = una.get(&una.book("default/large.vcf")).await?;
        ensure!(
            contact.contains(&large_contact().replace('\n', "\r\n")),
            "the large contact has changed"
        );
        until_sams_meeting_has(system, "STATUS:CANCELLED").await?;

        let jmap = system.jmap_of(UNA).await?;
        let found = jmap.call("PushSubscription/get", json!({})).await?;
        match list(&found, "list").first() {
            Some(subscription) => assert_eq!(subscription["types"], json!(["AgendaAlert"])),
            None => ensure!(now()? >= self.expires, "the subscription is lost"),
        }
        Ok(())
    }
}

fn large_contact() -> String {
    format!("FN:Large\nN:;Large;;;\nNOTE:{}", "x".repeat(1_100_000))
}

async fn until_sams_meeting_has(system: System<'_>, part: &str) -> Result<()> {
    let sam = system.dav(SAM)?;
    let found = async || {
        let paths = sam.list(&sam.calendar("default/")).await.ok()?;
        sam.get(paths.first()?)
            .await
            .ok()?
            .contains(part)
            .then_some(())
    };
    until(&format!("Sam's meeting has {part}"), seconds(60), found).await
}

/// Subscribes Una to reminders, and waits for one. The store then has her plan of reminders.
async fn remind(system: System<'_>, ca: &Ca, expires: u64) -> Result<()> {
    let issued = ca.issue(&[&format!("push.test,IP:{PEERS}")]).await?;
    let mut command = Command::new("python3");
    command.args(["-c", PUSH_SERVICE, &PEERS.to_string(), &PORT.to_string()]);
    let directory = tempfile::tempdir()?;
    let service = Process::start(
        command.args([&issued.chain, &issued.key]),
        &directory.path().join("log"),
    )?;
    let connect = async || TcpStream::connect((PEERS, PORT)).await.ok();
    until("the push service listens", seconds(60), connect).await?;
    let pushed = async |kind: &str| {
        let find = async || {
            let output = service.output();
            let mut messages = output.lines().flat_map(serde_json::from_str::<Value>);
            messages.find(|message| message["@type"] == kind)
        };
        until(kind, seconds(90), find)
            .await
            .with_context(|| service.output())
    };

    let jmap = system.jmap_of(UNA).await?;
    let subscription = json!({
        "deviceClientId": "browser",
        "url": format!("https://{PEERS}:{PORT}/push"),
        "types": ["AgendaAlert"],
        "timeZone": "Europe/Berlin",
        "expires": date(expires).await?,
    });
    jmap.call(
        "PushSubscription/set",
        json!({"create": {"k": subscription}}),
    )
    .await?;
    let verification = pushed("PushVerification").await?;
    let id = text(&verification["pushSubscriptionId"])?;
    let verify = json!({"update": {id: {"verificationCode": verification["verificationCode"]}}});
    jmap.call("PushSubscription/set", verify).await?;

    let start = date(now()? + 305).await?.replace(['-', ':'], "");
    let lines = format!(
        "DTSTART:{start}\nDURATION:PT1H\nSUMMARY:Soon\n\
         BEGIN:VALARM\nACTION:DISPLAY\nDESCRIPTION:Soon\nTRIGGER:-PT5M\nEND:VALARM"
    );
    let una = system.dav(UNA)?;
    una.put(&una.calendar("default/soon.ics"), &event("soon", &lines))
        .await?;
    pushed("AgendaAlert").await.map(drop)
}
