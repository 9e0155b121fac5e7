//! `postino migrate dav`, from Radicale and from Postino.

use std::io::ErrorKind;
use std::process::Command;

use anyhow::Result;
use postino_tests::dav::card;
use postino_tests::pki::Ca;
use postino_tests::port::Port;
use postino_tests::process::Process;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, PASSWORD};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use super::{NINE, Operator, TEN, calendar, counts, rows};

const MOVED: &str = "moved@example.org";
const HOME: &str = "radicale/collection-root/old";

/// A server with TLS, whose user has two calendars and an address book.
async fn radicale(operator: &Operator, port: &Port) -> Result<Process> {
    for (name, text) in [
        (
            "personal/.Radicale.props",
            r#"{"tag": "VCALENDAR", "D:displayname": "Mine"}"#,
        ),
        ("personal/a.ics", &calendar("", &[("a", NINE)])),
        ("personal/b é@.ics", &calendar("", &[("b", NINE)])),
        ("personal/c.ics", &calendar("", &[("c", NINE)])),
        (
            "work/.Radicale.props",
            r##"{"tag": "VCALENDAR", "D:displayname": "R&D", "ICAL:calendar-color": "#112233ff"}"##,
        ),
        (
            "people/.Radicale.props",
            r#"{"tag": "VADDRESSBOOK", "D:displayname": "People"}"#,
        ),
        ("people/d.vcf", &card("d", "FN:Bob <b>\nN:;Bob;;;")),
    ] {
        operator.write(&format!("{HOME}/{name}"), text)?;
    }
    let ca = Ca::new().await?;
    let issued = ca.issue(&["source.test,IP:127.0.0.1"]).await?;
    for (from, to) in [
        (ca.file(), "ca.pem"),
        (issued.chain, "chain.pem"),
        (issued.key, "key.pem"),
    ] {
        std::fs::copy(from, operator.path(to))?;
    }
    operator.write("users", "old:secret\n")?;
    let (address, top) = (port.address(), operator.path(""));
    let config = format!(
        "[server]\nhosts={address}\nssl=True\ncertificate={top}chain.pem\nkey={top}key.pem\n\
         [auth]\ntype=htpasswd\nhtpasswd_filename={top}users\nhtpasswd_encryption=plain\ndelay=0\n\
         [storage]\nfilesystem_folder={top}radicale\n"
    );
    operator.write("radicale.conf", &config)?;
    let mut command = Command::new("radicale");
    command.args(["--config", &operator.path("radicale.conf")]);
    let process = Process::start(&mut command, operator.path("radicale.log").as_ref())?;
    until("Radicale", seconds(60), async || {
        TcpStream::connect(address).await.ok()
    })
    .await?;
    Ok(process)
}

pub(super) async fn from_radicale(operator: &Operator) -> Result<()> {
    let port = Port::reserve()?;
    let _server = radicale(operator, &port).await?;
    operator
        .run(&format!("account add {MOVED} --shared"))
        .await?;
    operator.write("logins.csv", &format!("{MOVED},wrong,old\n"))?;
    let untrusted = format!(
        "migrate dav {} --accounts ~/logins.csv --state ~/state",
        port.address()
    );
    operator.fails(&untrusted, "certificate").await?;
    let migrate = format!("{untrusted} --ca-file ~/ca.pem");
    operator.fails(&migrate, "refused the login").await?;
    operator.write("logins.csv", &format!("{MOVED},secret,old\n"))?;
    for flag in [" --dry-run", ""] {
        assert_eq!(
            counts(&operator.run(&format!("{migrate}{flag}")).await?),
            ["default|3|0|0|0", "work|0|0|0|0", "people|1|0|0|0"]
        );
    }
    assert_eq!(
        operator.list("calendar", MOVED).await?,
        ["default|Mine||3", "work|R&D|#112233ff|0"]
    );

    // "a" changes here, "b" changes on the source, and "c" is deleted there.
    operator.write("edit.ics", &calendar("", &[("a", TEN)]))?;
    operator
        .run(&format!("calendar import {MOVED} ~/edit.ics"))
        .await?;
    operator.write(
        &format!("{HOME}/personal/b é@.ics"),
        &calendar("", &[("b", TEN)]),
    )?;
    std::fs::remove_file(operator.path(&format!("{HOME}/personal/c.ics")))?;
    for (flag, expected) in [("", "0|1|1|0"), (" --expunge", "0|0|2|1")] {
        let result = operator.run(&format!("{migrate}{flag}")).await?;
        assert_eq!(
            rows(&result["collections"], "added updated unchanged deleted")[0],
            expected
        );
    }
    operator
        .run(&format!("calendar export {MOVED} ~/moved.ics"))
        .await?;
    let text = operator.read("moved.ics")?;
    assert_eq!(
        [NINE, TEN, "Café"].map(|it| text.matches(it).count()),
        [0, 2, 2],
        "{text}"
    );
    Ok(())
}

/// Neither the directory nor another user's calendar is copied.
pub(super) async fn from_postino(operator: &Operator) -> Result<()> {
    operator
        .run(&format!("share add {ALICE} {BOB} --calendar default"))
        .await?;
    operator.write("bob.csv", &format!("{MOVED},{PASSWORD},{BOB}\n"))?;
    let migrate = format!(
        "migrate dav http://{} --plaintext --accounts ~/bob.csv --state ~/state",
        operator.site.web
    );
    assert_eq!(
        rows(&operator.run(&migrate).await?["collections"], "kind name"),
        ["calendar|default", "calendar|trips", "address_book|default"]
    );
    let sheet = format!("\u{feff}User;Email;Password\r\n{BOB};{MOVED};{PASSWORD}\r\n");
    let utf16 = Vec::from_iter(sheet.encode_utf16().flat_map(u16::to_le_bytes));
    std::fs::write(operator.path("bob.csv"), utf16)?;
    let again = operator.run(&format!("{migrate} --timeout 2m")).await?;
    assert_eq!(
        rows(&again["collections"], "name added"),
        ["default|0", "trips|0", "default|0"]
    );
    Ok(())
}

pub(super) async fn redirect(operator: &Operator) -> Result<()> {
    let (source, other) = (
        TcpListener::bind("127.0.0.1:0").await?,
        std::net::TcpListener::bind("127.0.0.1:0")?,
    );
    let response = format!(
        "HTTP/1.1 307 Moved\r\nLocation: http://{}/\r\nContent-Length: 0\r\n\r\n",
        other.local_addr()?
    );
    operator.write("redirect.csv", &format!("{BOB},secret\n"))?;
    let migrate = format!(
        "migrate dav http://{} --accounts ~/redirect.csv --dry-run",
        source.local_addr()?
    );
    operator.fails(&migrate, "--plaintext").await?;
    let server = tokio::spawn(async move {
        while let Ok((mut stream, _)) = source.accept().await {
            if stream.read_u8().await.is_ok() {
                stream.write_all(response.as_bytes()).await?;
                stream.read_to_end(&mut Vec::new()).await?;
            }
        }
        anyhow::Ok(())
    });
    operator
        .fails(&format!("{migrate} --plaintext"), "--allow-host")
        .await?;
    server.abort();
    other.set_nonblocking(true)?;
    assert!(
        other
            .accept()
            .is_err_and(|it| it.kind() == ErrorKind::WouldBlock)
    );
    Ok(())
}
