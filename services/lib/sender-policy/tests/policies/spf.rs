//! Known answers for SPF.

use std::sync::atomic::Ordering;

use crate::Zone;

const V4: &str = "192.0.2.1";
const V6: &str = "2001:db8::1";
const SHARED: &[&str] = &[
    "provider.test|TXT|v=spf1 include:pool.test -all",
    "pool.test|TXT|v=spf1 ip4:192.0.2.0/24 -all",
    "text.test|TXT|not a policy",
    "broken.test|FAIL|",
    "host.test|A|192.0.2.1",
    "other.test|A|198.51.100.1",
    "a:b/c.test|A|192.0.2.1",
    "three.test|MX|other.test",
    "three.test|MX|host.test",
    "three.test|MX|text.test",
    "flaky.test|MX|broken.test",
    "flaky.test|MX|host.test",
    "null.test|MX|",
    "1.2.0.192.in-addr.arpa|PTR|broken.test",
    "1.2.0.192.in-addr.arpa|PTR|other.test",
    "1.2.0.192.in-addr.arpa|PTR|Host.test",
    "9.2.0.192.in-addr.arpa|FAIL|",
];

fn zone(terms: &str, more: &[&str]) -> Zone {
    let record = format!("s.test|TXT|v=spf1 {terms}");
    Zone::new(SHARED.iter().chain(more).chain([&record.as_str()]))
}

#[test]
fn mechanisms_give_the_result_of_their_qualifier() {
    for (terms, ip, expected) in [
        ("", V4, "neutral"),
        ("?include:provider.test -all", V4, "neutral"),
        ("-include:provider.test +all", V4, "fail"),
        ("include:provider.test ~all", V6, "softfail"),
        ("include:text.test +all", V4, "permerror"),
        ("include:broken.test +all", V4, "temperror"),
        ("include:s.test", V4, "permerror"),
        ("REDIRECT=provider.test.", V4, "pass"),
        ("redirect=provider.test ?all", V4, "neutral"),
        ("redirect=missing.test", V4, "permerror"),
        ("ip6:::/0 -all", V4, "fail"),
        ("ip6:::/0 -all", "::ffff:192.0.2.1", "fail"),
        ("ip4:0.0.0.0/0 -all", V6, "fail"),
        ("ip6:2001:db8::/127  -all ", V6, "pass"),
        ("a:host.test/31//0 -all", "192.0.2.0", "pass"),
        ("a:host.test/31//0 -all", "192.0.2.2", "fail"),
        ("a:a:b/c.test -all", V4, "pass"),
        ("a:a..test -all", V4, "fail"),
        ("mx:host.test -all", V4, "fail"),
        ("mx:null.test -all", V4, "fail"),
        ("mx:flaky.test -all", V4, "pass"),
        ("mx:flaky.test -all", V6, "temperror"),
        ("exists:host.test -all", V6, "pass"),
        ("exists:broken.test -all", V4, "temperror"),
        ("ptr:host.test -all", V4, "pass"),
        ("ptr:ost.test ptr:other.test -all", V4, "fail"),
        ("ptr -all", "192.0.2.9", "fail"),
        ("x=%{c} x=2 exp=broken.test -all", V4, "fail"),
    ] {
        let found = zone(terms, &[]).spf(ip, "helo.test", "a@s.test");
        assert_eq!(found, expected, "{terms} for {ip}");
    }
}

#[test]
fn a_syntax_error_after_a_match_is_a_permerror() {
    let terms = "bogus all:x all/8 +-all é a: a:test a:a.1 a:a.-b a/33 a//129 a/8/8 a/08 a/ mx:a.test:25 \
                 ptr/8 include exists: include:a.test/8 ip4 ip4:1.2.3 ip4:01.2.3.4 ip4:::1 ip6:1.2.3.4 \
                 ip4:1.2.3.4//8 a:%{x}.test a:%{c}.test a:%{d0}.test a:%{d:}.test a:%{d a:%.test a:%{d}. \
                 =x 1x=y x=%y exp= redirect= -redirect=a.test a\tmx";
    let repeated = ["exp=a.test exp=a.test", "redirect=a.test Redirect=a.test"];
    for term in terms.split(' ').chain(repeated) {
        let found = zone(&format!("+all {term}"), &[]).spf(V4, "helo.test", "a@s.test");
        assert_eq!(found, "permerror", "{term}");
    }
}

#[test]
fn exactly_one_record_is_selected() {
    for (second, expected) in [
        ("V=SPF1 -all", "permerror"),
        ("v=spf1", "permerror"),
        ("v=spf10 -all", "pass"),
        ("spf2.0/pra -all é", "pass"),
    ] {
        let zone = zone("+all", &[&format!("s.test|TXT|{second}")]);
        assert_eq!(zone.spf(V4, "s.test.", ""), expected, "{second}");
    }
    let zone = Zone::new(["test|FAIL|", "[192.0.2.1]|FAIL|"]);
    for helo in ["test", "[192.0.2.1]", "a..test", "missing.test", ""] {
        assert_eq!(zone.spf(V4, helo, ""), "none", "{helo}");
    }
}

#[test]
fn lookups_are_limited() {
    let terms = |count| "a:other.test ".repeat(count);
    for (terms, ip, expected) in [
        (terms(10) + "+all", V4, "pass"),
        (terms(11) + "+all", V4, "permerror"),
        (terms(10) + "+all redirect=pool.test", V4, "pass"),
        (terms(9) + "include:provider.test", V4, "permerror"),
        ("a:1.test mx:text.test +all".into(), V4, "pass"),
        ("a:1.test mx:text.test ptr +all".into(), V6, "permerror"),
        ("mx:three.test +all".into(), V6, "pass"),
        ("a:%{p}.%{p}.test ".repeat(5000), V4, "permerror"),
    ] {
        let zone = zone(&terms, &[]);
        assert_eq!(zone.spf(ip, "h.test", "a@s.test"), expected, "{terms:.200}");
        assert!(zone.queries.load(Ordering::Relaxed) <= 11, "{terms:.200}");
    }
    for (hosts, expected) in [(10, "pass"), (11, "permerror")] {
        let zone = zone("mx", &vec!["s.test|MX|host.test"; hosts]);
        assert_eq!(zone.spf(V4, "h.test", "a@s.test"), expected);
    }
}

#[test]
fn macros_expand_to_the_name_that_is_queried() {
    let nibbles = format!("1.{}8.b.d.0.1.0.0.2.ip6", "0.".repeat(23));
    let long = "x".repeat(60);
    for (spec, ip, local, name) in [
        ("%{l}", V4, "news+42", "news+42"),
        ("%{l}", V4, "a b=\\c", "a b=\\c"),
        ("%{l}", V4, "", "postmaster"),
        ("%{L}", V4, "~a&b=c", "~a%26b%3Dc"),
        ("%{s}", V4, "a", "a@s.test"),
        ("%{l2r+-}", V4, "a-b+c.d", "b.a"),
        ("%{l99999999999999999999-}", V4, "a-b", "a.b"),
        ("%{o}.%{d1}.%{hR}", V4, "a", "s.test.test.test.helo"),
        ("%{ir}.%{v}", V4, "a", "1.2.0.192.in-addr"),
        ("%{ir}.%{v}", V6, "a", &nibbles),
        ("%{p}", V4, "a", "host.test"),
        ("%{p}", V6, "a", "unknown"),
        ("%%%_%-", V4, "a", "% %20"),
        (&["%{l}"; 9].join("."), V4, &long, &[&*long; 4].join(".")),
    ] {
        let target = format!("{name}.x.test|A|127.0.0.2");
        let zone = zone(&format!("exists:{spec}.x.test -all"), &[&target]);
        let found = zone.spf(ip, "helo.test", &format!("{local}@s.test"));
        assert_eq!(found, "pass", "{spec} for {local}");
    }
}

#[test]
fn a_local_part_that_is_no_dns_label_does_not_match() {
    for (terms, local) in [
        ("-exists:%{l}.x.test +all", "x".repeat(64)),
        ("-exists:%{l}.x.test -include:%{S}.x.test +all", "é".into()),
    ] {
        let found = zone(terms, &[]).spf(V4, "h.test", &format!("{local}@s.test"));
        assert_eq!(found, "pass", "{terms}");
    }
}
