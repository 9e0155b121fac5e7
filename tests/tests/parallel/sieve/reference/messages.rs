//! Random messages.

use fastrand::Rng;

use super::pick;

const ADDRESSES: &[&str] = &[
    "ann@example.net",
    "Ann Lee <Ann@Example.NET>",
    "\"Lee, Ann\" <ann+dev@lists.example.net>",
    "bob@example.org (Bob), carol+a+b@example.org",
    "team: bob+@example.org,\r\n dev@example.net;",
    "=?utf-8?q?Andr=C3=A9?= <bob@example.org>",
];
const TEXTS: &[&str] = &[
    "(dev) Re: weekly report",
    "Re: RE: re: Report 42",
    "a*b?c\\d",
    "weekly\r\n report",
    "weekly\r\n\treport  ",
    "=?iso-8859-1?q?caf=E9?= =?utf-8?b?IHJlcG9ydA==?=",
    "café",
    "007",
    "42 items",
    "",
];
const DATES: &[&str] = &[
    "Tue, 14 Nov 2023 23:30:05 -0100",
    "1 Jan 2024 00:07:00 +0530",
    "Thu, 29 Feb 2024 12:00:42 +0000 (UTC)",
    "Fri, 31 Dec 99 20:00 EST",
    "yesterday",
];
const PARTS: &[&str] = &[
    "\r\nThe weekly report\r\nfor Ann, 42 items.\r\n",
    "Content-Type: text/plain; charset=iso-8859-1\r\n\
     Content-Transfer-Encoding: quoted-printable\r\n\r\ncaf=E9 re=\r\nport\r\n",
    "Content-Type: text/plain; charset=utf-8\r\n\
     Content-Transfer-Encoding: base64\r\n\r\nY2Fmw6kgZGV2\r\n",
    "Content-Type: text/html\r\n\r\n<p class=\"dev\"><b>Report</b></p>\r\n",
    "Content-Type: application/x-data\r\nContent-Transfer-Encoding: base64\r\n\r\nd2Vla2x5\r\n",
];

pub(super) fn message(rng: &mut Rng) -> String {
    header(rng) + &part(rng, 2)
}

/// The fields above `Content-Type`.
pub(super) fn header(rng: &mut Rng) -> String {
    let mut text = format!("Message-ID: <{}@example.net>\r\n", rng.u8(..));
    for (name, values, most) in [
        ("Received: by mx.example.org;", DATES, 3),
        ("Date:", DATES, 1),
        ("From:", ADDRESSES, 1),
        ("to:", ADDRESSES, 2),
        ("CC:", ADDRESSES, 1),
        ("Subject:", TEXTS, 1),
        ("X-Tag:", TEXTS, 3),
    ] {
        for _ in 0..rng.usize(..=2 * most).div_ceil(2) {
            text += &format!("{name} {}\r\n", pick(rng, values));
        }
    }
    text + "MIME-Version: 1.0\r\n"
}

fn part(rng: &mut Rng, depth: usize) -> String {
    if depth == 0 || rng.bool() {
        return pick(rng, PARTS).to_owned();
    }
    let mut text = format!("Content-Type: multipart/mixed; boundary=b{depth}\r\n\r\n");
    for _ in 0..rng.usize(1..4) {
        text += &format!("--b{depth}\r\n{}", part(rng, depth - 1));
    }
    text + &format!("--b{depth}--\r\n")
}
