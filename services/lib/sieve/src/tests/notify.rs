use super::*;

fn composed(source: &str) -> Vec<String> {
    let owner = "bob@example.org".parse().unwrap();
    let evaluation = Fixture::default().evaluate(&[source], &message(MAIL));
    assert_eq!(summary(&evaluation.outcome), "keep");
    let compose = |it: &Notification| String::from_utf8(it.compose(&owner, NOW, "1")).unwrap();
    evaluation.notifications.iter().map(compose).collect()
}

#[test]
fn a_notification_has_only_safe_fields() {
    let source = r#"notify :from "Bob <b@example.org>" :importance "1" :message "Hi
Bcc: x@example.net" "mailto:a@example.net,b@example.net?cc=c@example.net&subject=no&body=one%0Atwo&X-A=1%0D%0AB:2&bcc=d@example.net&from=e@example.net&auto-submitted=no&received=x";"#;
    let expected = "Auto-Submitted: auto-notified; owner-email=\"bob@example.org\"|\
        Date: Thu, 29 Feb 2024 12:00:00 +0000|Message-ID: <1@example.org>|\
        From: \"Bob\" <b@example.org>|To: <a@example.net>,| <b@example.net>|Cc: <c@example.net>|\
        Subject: Hi Bcc: x@example.net|X-A: 1 B:2|Importance: high|X-Auto-Response-Suppress: All|\
        MIME-Version: 1.0|Content-Type: text/plain; charset=utf-8||one|two|";
    assert_eq!(composed(source), [expected.replace('|', "\r\n")]);
}

#[test]
fn the_subject_comes_from_the_uri_or_the_message() {
    let source = r#"set :encodeurl "s" "a&b ~é"; notify "mailto:a@example.net?subject=${s}";
        notify "mailto:A@example.net"; notify "mailto:"; notify "mailto:a@example.net?to=b@example.net";"#;
    let subject = |text: &String| {
        postino_message::first_field(text.as_bytes(), "Subject")
            .unwrap()
            .decoded()
    };
    let subjects: Vec<String> = composed(source).iter().map(subject).collect();
    assert_eq!(subjects, ["a&b ~é", "[dev] Grüße from the list"]);
}

#[test]
fn notifications_and_spam_cause_no_notification() {
    let mut environment = Environment::new(NOW, &NoAccount);
    let notification = composed(r#"notify "mailto:a@example.net";"#).remove(0);
    let check = |mail: &str| Notification::check(&message(mail), &environment);
    assert_eq!(check(&notification), Err(Suppressed::Automatic));
    assert_eq!(
        check(&format!("Auto-Submitted: no\r\n{notification}")),
        Err(Suppressed::Automatic)
    );
    assert_eq!(check("Auto-Submitted: No\r\nList-Id: <a>\r\n\r\n"), Ok(()));
    environment.spam_percent = Some(100);
    assert_eq!(
        Notification::check(&message(MAIL), &environment),
        Err(Suppressed::Spam)
    );
}

#[test]
fn recipients_are_limited_and_an_error_sends_nothing() {
    let source: String = (0..9)
        .map(|n| format!("notify \"mailto:a{n}@example.net\";"))
        .collect();
    let evaluation = Fixture::default().evaluate(&[&source], &message(MAIL));
    assert_eq!(
        summary(&evaluation.outcome),
        "keep; error: more than 8 recipients of notifications"
    );
    assert_eq!(evaluation.notifications, []);
}

#[test]
fn methods_are_checked() {
    for (uri, valid) in [
        ("MAILTO:a@example.net%2Cb@example.net?subject=a%20b", true),
        ("mailto:a", false),
        ("mailto:a@example.net?subject=a b", false),
        ("mailto:a@example.net?subject=%4", false),
        ("mailto:a@example.net?a%0D=b", false),
        ("xmpp:a@example.net", false),
    ] {
        assert_eq!(
            is_true(&format!("valid_notify_method \"{uri}\"")),
            valid,
            "{uri}"
        );
        let online = format!(r#"notify_method_capability "{uri}" "Online" "maybe""#);
        assert_eq!(is_true(&online), valid, "{uri}");
    }
    assert!(refusal(r#"notify "tel:1";"#).contains("not a mailto: URI"));
    assert!(refusal(r#"notify :importance "0" "mailto:";"#).contains("not 1, 2 or 3"));
}
