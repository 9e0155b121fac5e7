use super::*;

const ID: &str = "000200000003X2J7GTQ70P1S";
const RETURNED: &str = "\
Received: from mail.example.org by mx.far.test;
\tFri, 1 Jan 2027 08:00:00 +0000
X-Postino-Reference:
 000200000003X2J7GTQ70P1S.000102030405060708090a0b0c0d0e0F
From: Shop <shop@example.org>
Subject: Your order
";

/// A report with a text for people, and these two further parts.
fn report(kind: &str, fields: &str, returned_type: &str, returned: &str) -> Vec<u8> {
    let report = format!(
        "\
From: Mail Delivery System <MAILER-DAEMON@far.test>
MIME-Version: 1.0
Content-Type:
 Multipart/Report; report-type={kind};
\tboundary=\"4F2A.17/far\"

This is a MIME-encapsulated message.

--4F2A.17/far
Content-Type: multipart/alternative; boundary=inner

--inner
Content-Type: text/plain

Action: failed
--inner--

--4F2A.17/far
Content-Type: message/{kind}

{fields}
--4F2A.17/far
Content-Type: {returned_type}

{returned}
--4F2A.17/far--
"
    );
    report.replace('\n', "\r\n").into_bytes()
}

fn dsn(recipients: &str) -> Vec<u8> {
    let fields = format!("Reporting-MTA: dns; mx.far.test\n\n{recipients}");
    report("delivery-status", &fields, "text/rfc822-headers", RETURNED)
}

/// Each request as `recipient|reply`, where a complaint has the reply `complaint`. A different original
/// recipient comes first, with `>`.
fn read(report: &[u8]) -> Vec<String> {
    assert!(is_report(&ReversePath::Null, report));
    let line = |mut request: ReportSentRequest| {
        if !request.original_recipient.is_empty() {
            request.recipient = format!("{}>{}", request.original_recipient, request.recipient);
        }
        assert_eq!(request.queue_id, ID);
        assert_eq!(request.reference, Vec::from_iter(0..16_u8));
        match request.complaint {
            true => format!("{}|complaint{}", request.recipient, request.reply),
            false => format!("{}|{}", request.recipient, request.reply),
        }
    };
    requests(report).into_iter().map(line).collect()
}

const UNKNOWN: &str = "Final-Recipient: rfc822; a@far.test\nAction: failed\nStatus: 5.1.1\n";

#[test]
fn a_dsn_gives_its_failed_recipients() {
    let recipients = "\
Final-Recipient: rfc822; a@far.test
Original-Recipient: rfc822;alias@far.test
Action: failed
Status: 5.1.1
Remote-MTA: dns; store.far.test
Diagnostic-Code: smtp; 550 5.1.1 <a@far.test>: Recipient address rejected:
    User unknown in virtual mailbox table

Final-Recipient: rfc822; slow@far.test
Action: delayed
Status: 4.4.1


action: Failed (permanent)
final-recipient: RFC822;<b@far.test>
status: 5.2.2 (mailbox full)

Final-Recipient: rfc822; good@far.test
Action: delivered
Status: 2.0.0

Action: failed
Status: 5.1.1
";
    let unknown = "alias@far.test>a@far.test|550 5.1.1 <a@far.test>: Recipient address rejected: \
                   User unknown in virtual mailbox table";
    assert_eq!(read(&dsn(recipients)), [unknown, "b@far.test|550 5.2.2"]);
    let many = format!("{UNKNOWN}\n").repeat(MAX_RECIPIENTS + 1);
    assert_eq!(read(&dsn(&many)).len(), MAX_RECIPIENTS);
}

#[test]
fn status_and_diagnostic_become_one_reply() {
    for (status, diagnostic, expected) in [
        (
            "5.1.1",
            "smtp; 550-5.1.1 No 550 5.1.1 user",
            "550 5.1.1 No 550 5.1.1 user",
        ),
        ("5.0.0", "smtp; 550 5.1.1 No user", "550 5.1.1 No user"),
        ("5.0.0", "smtp; 553 No user", "553 5.0.0 No user"),
        (
            "5.1.10",
            "smtp;550 5.1.10 RESOLVER.ADR; no",
            "550 5.1.10 RESOLVER.ADR; no",
        ),
        (
            "5.1.1",
            "X-Postfix; unknown user: \"a\"",
            "550 5.1.1 unknown user: \"a\"",
        ),
        ("5.1.1", "550 No user; sorry", "550 5.1.1 No user; sorry"),
        ("5.1.1", "smtp; 550 5.7.1 No", "550 5.7.1 No"),
        ("5.7.1", "smtp; 550 5.1.1 No", "550 5.7.1 No"),
        ("4.4.7", "smtp; 550 5.1.1 No user", "450 4.4.7 No user"),
        ("5.4.7", "smtp; 550 5.1.1 No user", "550 5.4.7 No user"),
        ("5.0.0", "smtp; 451 User unknown", "451 5.0.0 User unknown"),
        ("2.0.0", "smtp; 250 é", "550 5.0.0 250 é"),
        ("", "", "550 5.0.0"),
    ] {
        assert_eq!(reply(Some(status), untyped(diagnostic)), expected);
    }
}

#[test]
fn the_reference_is_found_in_each_form_of_the_returned_message() {
    let expected = ["a@far.test|550 5.1.1"];
    let whole = format!("{RETURNED}\n{}", "A line of the body.\n".repeat(100));
    let whole = report("delivery-status", UNKNOWN, "message/rfc822", &whole);
    assert_eq!(read(&whole), expected);
    assert_eq!(read(&whole[..whole.len() - 1000]), expected);

    let encoded = "message/global-headers\nContent-Transfer-Encoding: quoted-printable";
    let folded = RETURNED.replace("0405", "04=\n05");
    let global = report("global-delivery-status", UNKNOWN, encoded, &folded);
    assert_eq!(read(&global), expected);
}

#[test]
fn a_report_without_a_valid_reference_gives_nothing() {
    for returned in [
        RETURNED.replace("X-Postino", "X-Other"),
        RETURNED.replace("0e0F", "0e"),
        RETURNED.replace("0e0F", "0e0g"),
        RETURNED.replace("0002000", "x"),
        format!("Subject: In the body\n\n{RETURNED}"),
    ] {
        let report = report("delivery-status", UNKNOWN, "message/rfc822", &returned);
        assert!(read(&report).is_empty(), "{returned}");
    }
    let receipt = "Disposition: manual-action/MDN-sent-manually; displayed\n";
    let receipt = report(
        "disposition-notification",
        receipt,
        "message/rfc822",
        RETURNED,
    );
    assert!(read(&receipt).is_empty());
}

#[test]
fn an_abuse_report_is_a_complaint() {
    let arf = |fields: &str| {
        read(&report(
            "feedback-report",
            fields,
            "message/rfc822",
            RETURNED,
        ))
    };
    let named = "\
Feedback-Type: abuse
User-Agent: FeedbackLoop/2.0
Version: 1
Original-Mail-From: <shop@example.org>
Original-Rcpt-To: <a@far.test>
Original-Rcpt-To: b@far.test
Reported-Domain: example.org
";
    assert_eq!(arf(named), ["a@far.test|complaint", "b@far.test|complaint"]);
    assert_eq!(arf("Version: 0.1\nFeedback-Type: Fraud\n"), ["|complaint"]);
    for other in [
        "Feedback-Type: not-spam\n",
        "Feedback-Type: auth-failure\n",
        "Version: 1\n",
    ] {
        assert!(arf(other).is_empty(), "{other}");
    }
}

#[test]
fn other_mail_is_not_kept_and_any_truncation_is_read() {
    for header in [
        "Content-Type: multipart/mixed; boundary=b\r\n",
        "Content-Type:\r\n",
        "From: a@far.test\r\nAuto-Submitted: auto-replied\r\n",
        "Subject: Fwd: complaint about message from 192.0.2.1\r\nContent-Type: multipart/mixed\r\n",
        "",
    ] {
        assert!(
            !is_report(&ReversePath::Null, header.as_bytes()),
            "{header}"
        );
    }
    let report = dsn(UNKNOWN);
    for length in 0..report.len() {
        assert!(requests(&report[..length]).len() <= 1);
    }
}

fn crlf(text: &str) -> Vec<u8> {
    text.replace('\n', "\r\n").into_bytes()
}

fn qmail(entries: &str) -> String {
    format!(
        "\
From: MAILER-DAEMON@far.test
Subject: failure notice

Hi. This is the qmail-send program at far.test.
I'm afraid I wasn't able to deliver your message to the following addresses.
This is a permanent error; I've given up. Sorry it didn't work out.

{entries}

--- Below this line is a copy of the message.

Return-Path: <shop@example.org>
{RETURNED}
<b@far.test>:
A line of the body.
"
    )
}

const EXIM: &str = "\
This message was created automatically by mail delivery software.

A message that you sent could not be delivered to one or more of its
recipients. This is a permanent error. The following address(es) failed:
";

fn exim(entries: &str) -> String {
    format!(
        "\
X-Failed-Recipients: a@far.test
Auto-Submitted: auto-replied
From: Mail Delivery System <Mailer-Daemon@far.test>

{EXIM}
{entries}

------ This is a copy of the message, including all the headers. ------
------ The body of the message is 200000 characters long; only the first
------ 106496 or so are included here.

{RETURNED}"
    )
}

#[test]
fn a_text_bounce_gives_its_failed_recipients() {
    for (bounce, expected) in [
        (
            qmail("<a@far.test>:\nSorry, no mailbox here by that name. (#5.1.1)"),
            &["a@far.test|550 5.1.1 Sorry, no mailbox here by that name. (#5.1.1)"][..],
        ),
        (
            qmail(
                "<a@far.test>:\n192.0.2.1 does not like recipient.\n\
                 Remote host said: 550-5.1.1 No\n550 5.1.1 user\n\n\
                 <c@far.test>:\nNo such user\nthis message has been in the queue too long.",
            ),
            &[
                "a@far.test|550 5.1.1 No 550 5.1.1 user",
                "c@far.test|450 4.4.7 No such user this message has been in the queue too long.",
            ],
        ),
        (
            exim(
                "  a@far.test\n    host mx.far.test [192.0.2.1]\n    \
                 SMTP error from remote mail server after RCPT TO:<a@far.test>:\n    \
                 550 5.1.1 No such user\n  \
                 private@other.test\n    (ultimately generated from c@far.test)\n    Unrouteable address",
            ),
            &[
                "a@far.test|550 5.1.1 No such user",
                "c@far.test>private@other.test|550 5.0.0 Unrouteable address",
            ],
        ),
    ] {
        assert_eq!(read(&crlf(&bounce)), expected);
        for length in 0..bounce.len() {
            assert!(requests(&bounce.as_bytes()[..length]).len() <= expected.len());
        }
    }
}

#[test]
fn a_refused_sender_in_a_text_bounce_is_no_bad_mailbox() {
    for bounce in [
        qmail(
            "<a@far.test>:\nConnected to 192.0.2.1 but sender was rejected.\nRemote host said: 550 5.1.1 User unknown",
        ),
        exim(
            "  a@far.test\n    SMTP error from remote mail server after MAIL FROM:<x@y.test>:\n    550 5.1.1 User unknown",
        ),
    ] {
        let found = requests(&crlf(&bounce));
        assert_ne!(
            ReplyClass::of_recipient(&found[0].reply),
            ReplyClass::BadMailbox
        );
    }
}

/// The fields are those of Exim 4.96.
#[test]
fn exim_names_a_forwarding_target_only_outside_its_dsn() {
    let fields = "Action: failed\nFinal-Recipient: rfc822;a@far.test\nStatus: 5.0.0\n";
    let plain = String::from_utf8(dsn(fields)).unwrap();
    let listing = |failed: &str| format!("X-Failed-Recipients: {failed}\r\n{plain}");
    assert!(read(listing("private@other.test").as_bytes()).is_empty());
    let listed = read(listing("c@far.test,\r\n  A@far.test").as_bytes());
    assert_eq!(listed, ["a@far.test|550 5.0.0"]);

    let entry = "  private@other.test\n    (generated from a@far.test)\n    No such user here\n";
    let alternative = "multipart/alternative; boundary=inner\r\n";
    let told = listing("private@other.test")
        .replace(alternative, &format!("text/plain\r\n\r\n{EXIM}\n{entry}"));
    let expected = "a@far.test>private@other.test|550 5.0.0 No such user here";
    assert_eq!(read(told.as_bytes()), [expected]);
}

#[test]
fn delay_warnings_replies_and_forwards_give_nothing() {
    let (qmail, exim) = (
        qmail("<a@far.test>:\nNo such user"),
        exim("  a@far.test\n    No"),
    );
    let delayed =
        "has not yet been delivered to one or more of its recipients after more than 24 hours:\n";
    for other in [
        exim.replace(EXIM, delayed),
        exim.replace(EXIM, "I am away. In urgent cases, write to:\n"),
        qmail.replace(
            "This is a permanent error",
            "A warning, not a permanent error",
        ),
        qmail.replace("\nX-Postino", "\n> X-Postino"),
    ] {
        assert!(read(&crlf(&other)).is_empty(), "{other}");
    }
    let person = ReversePath::Address("a@far.test".parse().unwrap());
    assert!(!is_report(&person, &crlf(&qmail)));
}

#[test]
fn microsofts_complaint_only_attaches_the_message() {
    let attaching = |head: &str, field: &str| {
        read(&crlf(&format!(
            "{head}\nContent-Type: multipart/mixed; boundary=b\n\n\
             --b\nContent-Type: message/rfc822\n\n{field}{RETURNED}\nText\n--b--\n"
        )))
    };
    let head = "From: staff@hotmail.com\nSubject:  complaint about message from 192.0.2.1";
    let named = "X-HmXmrOriginalRecipient: <a@far.test>\n";
    assert_eq!(attaching(head, named), ["a@far.test|complaint"]);
    assert_eq!(attaching(head, ""), ["|complaint"]);
    assert!(attaching("From: postmaster@far.test\nSubject: Fwd: Your order", named).is_empty());
}

#[test]
fn only_a_dsn_of_a_failure_counts_by_its_in_reply_to() {
    let field = format!("In-Reply-To: <{ID}.000102030405060708090a0b0c0d0e0f@example.org>\r\n");
    let answer = |kind: &str, fields: &str| {
        let report = report(kind, fields, "text/html", "Nothing is returned.");
        read(&[field.as_bytes(), &report].concat())
    };
    let status = |action: &str| {
        format!("Final-Recipient: rfc822; a@far.test\nAction: {action}\nStatus: 5.1.1\n")
    };
    let failed = answer("delivery-status", &status("failed"));
    assert_eq!(failed, ["a@far.test|550 5.1.1"]);
    assert!(answer("delivery-status", &status("delayed")).is_empty());
    assert!(answer("disposition-notification", &status("failed")).is_empty());
    assert!(answer("feedback-report", "Feedback-Type: abuse\n").is_empty());
}
