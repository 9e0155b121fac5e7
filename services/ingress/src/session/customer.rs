//! The customer that a message counts for in the queue's turns and in rankings.

use postino_proto::mail::v1::Origin;
use postino_types::ReversePath;

use super::Session;

/// The domain that is known to have sent a message: the login's, or one that the relay listener has checked. Anyone
/// can forge the sender of other mail.
fn sending_domain<'a>(origin: &'a Origin, sender: &'a ReversePath) -> Option<&'a str> {
    if let Some((_, domain)) = origin.authenticated_address.rsplit_once('@') {
        return Some(domain);
    }
    if !origin.list_signer.is_empty() {
        return Some(origin.list_signer.as_str());
    }
    let domain = sender.address()?.domain().as_str();
    (origin.relay_listener || origin.mailing_list).then_some(domain)
}

impl Session {
    /// The value of `Envelope.customer`. It is empty if the directory does not answer, and the message is still accepted.
    pub(super) async fn customer(&self, origin: Option<&Origin>, sender: &ReversePath) -> String {
        let domain = origin.and_then(|it| sending_domain(it, sender));
        match domain.filter(|_| !self.is_probe()) {
            Some(domain) => self.server.clients.store.customer_of(domain).await,
            None => String::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_login_or_the_relay_listener_vouches_for_a_domain() {
        let sender: ReversePath = "news@Shop.test".parse().expect("a sender");
        let mut origin = Origin::default();
        assert_eq!(sending_domain(&origin, &sender), None);
        origin.relay_listener = true;
        assert_eq!(sending_domain(&origin, &sender), Some("shop.test"));
        assert_eq!(sending_domain(&origin, &ReversePath::Null), None);
        origin.list_signer = "lists.test".into();
        assert_eq!(sending_domain(&origin, &sender), Some("lists.test"));
        origin.authenticated_address = "ann@own.test".into();
        assert_eq!(sending_domain(&origin, &sender), Some("own.test"));
    }
}
