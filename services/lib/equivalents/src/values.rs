//! The values of Postfix and Dovecot, and their form in our settings.

use std::net::IpAddr;

use ipnet::IpNet;
use postino_config::ByteSize;
use postino_types::Domain;

pub(crate) const DAY: u64 = 86_400;
pub(crate) const MIB: u64 = 1 << 20;

pub(crate) fn is_yes(value: &str) -> bool {
    value.eq_ignore_ascii_case("yes")
}

/// Splits at commas and white space, but not within braces.
pub(crate) fn words(value: &str) -> Vec<&str> {
    let mut depth = 0_usize;
    let words = value.split(|letter: char| {
        match letter {
            '{' => depth += 1,
            '}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        depth == 0 && (letter == ',' || letter.is_whitespace())
    });
    words.filter(|word| !word.is_empty()).collect()
}

/// A number, and its unit in lower case.
fn with_unit(value: &str) -> Option<(u64, String)> {
    let end = value.find(|letter: char| !letter.is_ascii_digit());
    let (number, unit) = value.split_at(end.unwrap_or(value.len()));
    Some((number.parse().ok()?, unit.trim().to_ascii_lowercase()))
}

/// A time of at most ten years, such as `5d` or `29 mins`. A bare number counts `bare` seconds.
pub(crate) fn seconds(value: &str, bare: u64) -> Option<u64> {
    let (number, unit) = with_unit(value)?;
    let units = [
        ("seconds", 1),
        ("secs", 1),
        ("minutes", 60),
        ("mins", 60),
        ("hours", 3600),
        ("days", DAY),
        ("weeks", 7 * DAY),
    ];
    let unit = match unit.as_str() {
        "" => bare,
        unit => units.iter().find(|(name, _)| name.starts_with(unit))?.1,
    };
    number.checked_mul(unit).filter(|it| *it <= 3650 * DAY)
}

pub(crate) fn duration(seconds: u64) -> String {
    let mut units = [(DAY, "d"), (3600, "h"), (60, "m")].into_iter();
    let (unit, name) = units
        .find(|(unit, _)| seconds.is_multiple_of(*unit))
        .unwrap_or((1, "s"));
    format!("{}{name}", seconds / unit)
}

/// A size such as `10240000` or `128 M`.
pub(crate) fn bytes(value: &str) -> Option<u64> {
    let (number, unit) = with_unit(value)?;
    number.checked_mul(ByteSize::of_unit(&unit)?)
}

pub(crate) fn size(bytes: u64) -> String {
    // Postino refuses some limits of up to 1 MiB as probable slips, unless they are in bytes.
    if bytes <= MIB {
        return format!("{bytes} B");
    }
    ByteSize::bytes(bytes).to_string()
}

/// A host name, or an IPv4 address.
pub(crate) fn host(value: &str) -> Option<String> {
    let domain = value.parse::<Domain>().ok()?;
    (!domain.is_literal()).then(|| domain.to_string())
}

/// An absolute path that needs no quoting.
pub(crate) fn path(value: &str) -> Option<&str> {
    let is_plain = |letter: char| letter.is_alphanumeric() || "/._+-@".contains(letter);
    (value.starts_with('/') && value.chars().all(is_plain)).then_some(value)
}

/// An address or a network, with IPv6 in brackets or not. Never all addresses.
pub(crate) fn network(value: &str) -> Option<IpNet> {
    let value = value.replace(['[', ']'], "");
    let address = value.parse::<IpAddr>().map(IpNet::from).ok();
    let network = address.or_else(|| value.parse::<IpNet>().ok())?;
    (network.prefix_len() > 0).then(|| network.trunc())
}

/// `localhost`, or a loopback address or network.
pub(crate) fn is_loopback(value: &str) -> bool {
    value == "localhost" || network(value).is_some_and(|it| it.addr().is_loopback())
}

/// `None` unless every word is a network.
pub(crate) fn networks(value: &str) -> Option<Vec<IpNet>> {
    let networks: Option<Vec<IpNet>> = words(value).into_iter().map(network).collect();
    networks.filter(|it| !it.is_empty())
}
