//! Signed mail as web mail shows it: the content, without the signature.

use postino_message::smime::{Signed, is_signature, opaque_part};

use crate::Message;
use crate::part::{Node, part_blob};

/// The message within signed-data. Its blob id is that of the part, and then `-S`.
pub(crate) fn content(message: &Message) -> Option<Message> {
    let part = opaque_part(&message.record)?;
    let signed = Signed::read(part.transfer_encoding(), message.octets.get(part.body))?;
    let blob = format!("{}-S", part_blob(&message.blob, 1));
    signed
        .is_whole
        .then(|| Message::scanned(blob, signed.entity.into()))
}

/// The `partId` of the message's detached signature.
pub(crate) fn signature(root: &Node<'_>) -> Option<usize> {
    let second = root.children.get(1)?;
    let (id, _) = second.leaf?;
    is_signature(&root.fields.content_type, &second.fields.content_type).then_some(id)
}

#[cfg(test)]
mod tests {
    use postino_message::text::{Scope, casemap, passages};
    use serde_json::{Value, json};

    use crate::display::{RemoteImages, document};
    use crate::tests::{get, load};
    use crate::{Selection, with_crlf};

    /// From `openssl cms -sign -text -nodetach`.
    const DER: &str = "MIHyBgkqhkiG9w0BBwKggeQwgeECAQExDTALBglghkgBZQMEAgEwOwYJKoZIhvcN
AQcBoC4ELENvbnRlbnQtVHlwZTogdGV4dC9wbGFpbg0KDQpUaGUgZmVlIGlzIGR1
ZQ0KMYGPMIGMAgEBMCQwDDEKMAgGA1UEAwwBdAIUa4Qks/qYdz1KesSbRU0SX9LB
6OcwCwYJYIZIAWUDBAIBMAoGCCqGSM49BAMCBEgwRgIhAIkf5xIj/hhH0dR5Brk1
BKC/MDF8KedLqhtlrCoO9OxDAiEA1Y9IpngYQfs+WhfYVCiqL7D4WOYF47Svkox8
o7+rtgY=";
    /// From `openssl cms -sign -nodetach -stream`: HTML in quoted-printable, and `a.pdf`.
    const BER: &str = "MIAGCSqGSIb3DQEHAqCAMIACAQExDTALBglghkgBZQMEAgEwgAYJKoZIhvcNAQcB
oIAkgASB1ENvbnRlbnQtVHlwZTogbXVsdGlwYXJ0L21peGVkOyBib3VuZGFyeT1i
DQoNCi0tYg0KQ29udGVudC1UeXBlOiB0ZXh0L2h0bWwNCkNvbnRlbnQtVHJhbnNm
ZXItRW5jb2Rpbmc6IHF1b3RlZC1wcmludGFibGUNCg0KPHA+VGhlIGY9NjVlIGlz
IDxiPmR1ZTwvYj4NCi0tYg0KQ29udGVudC1UeXBlOiBhcHBsaWNhdGlvbi9wZGY7
IG5hbWU9YS5wZGYNCg0KUERGDQotLWItLQ0KAAAAAAAAMYGNMIGKAgEBMCQwDDEK
MAgGA1UEAwwBdAIUa4Qks/qYdz1KesSbRU0SX9LB6OcwCwYJYIZIAWUDBAIBMAoG
CCqGSM49BAMCBEYwRAIgQTkW+MakElJrIIzFtXkD1/I4hOX9sHyhEG1COy4++NgC
IHt0j+OOkAFjNJa7XqHlXJqNKVTs074RjvbzDLIoGX62AAAAAAAA";

    fn opaque(cms: &str) -> Vec<u8> {
        let header = "Content-Type: application/pkcs7-mime; smime-type=signed-data\n\
                      Content-Transfer-Encoding: base64";
        with_crlf(format!("{header}\n\n{cms}\n").as_bytes())
    }

    /// The blob ids of the attachments, in a request that also has this property.
    fn attachments(message: &[u8], property: &str) -> Value {
        let email = get(message, &["attachments", property], json!({}));
        let parts = email["attachments"].as_array().unwrap();
        parts.iter().map(|part| part["blobId"].clone()).collect()
    }

    #[test]
    fn opaque_content_is_shown_and_searched() {
        for (cms, files) in [(DER, json!([])), (BER, json!(["B-1-S-2"]))] {
            let bytes = opaque(cms);
            assert_eq!(attachments(&bytes, "safeHtml"), files);
            assert_eq!(attachments(&bytes, "subject"), json!(["B-1"]));
            let listed = get(&bytes, &["preview"], json!({}));
            assert_eq!(listed["preview"], "The fee is due");

            let message = load(&bytes, &Selection::for_display());
            assert!(document(&message, "", RemoteImages::Block).contains("The fee is "));
            let mut text = String::new();
            for passage in passages(&message.record) {
                if passage.scope == Scope::Body {
                    passage.push_text(&bytes, &mut text);
                }
            }
            assert!(text.contains(&casemap("The fee is due")), "{text}");
        }
    }

    #[test]
    fn content_that_is_cut_short_stays_a_file() {
        assert_eq!(
            attachments(&opaque(&BER[..260]), "safeHtml"),
            json!(["B-1"])
        );
    }

    #[test]
    fn only_a_detached_signature_is_no_attachment() {
        for (subtype, second, is_file) in [
            ("signed", "pkcs7-signature", false),
            ("signed", "pgp-signature", false),
            ("signed", "pdf", true),
            ("mixed", "pkcs7-signature", true),
        ] {
            let message = format!(
                "Content-Type: multipart/{subtype}; boundary=b\r\n\r\n--b\r\n\r\nText\r\n\
                 --b\r\nContent-Type: application/{second}; name=smime.p7s\r\n\r\nx\r\n--b--"
            );
            let bytes = message.as_bytes();
            let files = json!(Vec::from_iter(is_file.then_some("B-2")));
            assert_eq!(attachments(bytes, "safeHtml"), files);
            assert_eq!(attachments(bytes, "subject"), json!(["B-2"]));
            let listed = get(bytes, &["hasAttachment"], json!({}));
            assert_eq!(listed["hasAttachment"], is_file);
        }
    }
}
