//! The DNS block lists that `setup` offers. It queries none: the operator must accept their terms first.

use serde::Serialize;

#[derive(Serialize)]
pub(super) struct Offer {
    name: &'static str,
    /// For `ingress.spam.dns_lists`. The weights together stay below the default `reject_score`.
    entry: &'static str,
    terms: &'static str,
    url: &'static str,
}

pub(super) const OFFERS: &[Offer] = &[
    Offer {
        name: "Spamhaus ZEN",
        entry: "zen.spamhaus.org=127.0.0.[2..11]*3",
        terms: "free only for low-volume, non-commercial use; others need a subscription",
        url: "https://www.spamhaus.org/",
    },
    Offer {
        name: "SpamCop",
        entry: "bl.spamcop.net=127.0.0.2*2",
        terms: "without warranty; it also lists servers that send wanted mail",
        url: "https://www.spamcop.net/bl.shtml",
    },
];

const ADVICE: &str = "\
With the default scores, Spamhaus sends mail to Junk, SpamCop only adds to the score, and nothing is rejected.
A list learns the address of each server that sends you mail.
Spamhaus refuses queries through public resolvers, such as 8.8.8.8, and through many providers' resolvers.
Mail then passes unchecked, so set routing.dns to your own recursive resolver.";

/// The offers, with the settings to copy.
pub(super) fn text(offers: &[Offer]) -> String {
    let mut text =
        "DNS block lists work without training. Read their current terms first:\n\n".to_owned();
    for offer in offers {
        text += &format!("  {}: {} ({})\n", offer.name, offer.terms, offer.url);
    }
    let entries: Vec<&str> = offers.iter().map(|it| it.entry).collect();
    format!(
        "{text}\nTo use them, add this to the settings and restart ingress:\n\n  \
         [ingress.spam]\n  dns_lists = {entries:?}\n\n{ADVICE}"
    )
}
