//! Golden bytes of what the store keeps of a letter without looking into it: a later version reads
//! what an earlier one wrote. The bytes are another implementation's.

mod legacy;
mod outcome;
mod policy;

use data_encoding::HEXLOWER;
use postino_proto::mail::v1::{
    EmailContent, Envelope, LocalTarget, Origin, Part, PartKind, Passage, Range, Recipient,
    ReturnContent, Segment, SenderVerdict, TraceContext, segment,
};
use prost::Message;

fn check<M: Message + Default + PartialEq + std::fmt::Debug>(message: M, hex: &str) {
    assert_eq!(HEXLOWER.encode(&message.encode_to_vec()), hex);
    let octets = HEXLOWER.decode(hex.as_bytes()).expect("hexadecimal");
    assert_eq!(M::decode(&octets[..]).expect("golden"), message);
}

#[test]
fn passages_are_golden() {
    let envelope = Envelope {
        recipients: vec![Recipient {
            via: vec!["v".into()],
            ..Recipient::default()
        }],
        passage: Some(Passage {
            strict: true,
            marks: vec![1],
            claims: vec![2],
            handed_over: true,
            sender: SenderVerdict::Forged.into(),
            junk: true,
            author_confirmed: true,
        }),
        ..Envelope::default()
    };
    check(
        envelope,
        "12032a0176ba011e0801120801000000000000001a0802000000000000002001280230013801",
    );
}

#[test]
fn envelopes_are_golden() {
    let recipient = Recipient {
        address: "c@d".into(),
        original: "e@f".into(),
        local: Some(LocalTarget {
            account: 1,
            shard: 2,
        }),
        orcpt: "o".into(),
        treatment: 0,
        paths: Vec::new(),
        notify: None,
        held: Vec::new(),
        split: None,
        via: Vec::new(),
        overrides: None,
        has_route: false,
        awaits_room: false,
    };
    let origin = Origin {
        client_address: "x".into(),
        helo: "h".into(),
        protocol: "p".into(),
        authenticated_account: 4,
        authenticated_address: "g@h".into(),
        ingress: "n".into(),
        relay_listener: false,
        list_signer: String::new(),
        mailing_list: false,
        set_domain: String::new(),
        grant: None,
    };
    let envelope = Envelope {
        reverse_path: "a@b".into(),
        recipients: vec![recipient],
        eight_bit: true,
        smtputf8: true,
        envelope_id: "i".into(),
        return_content: ReturnContent::Full.into(),
        accepted_ms: 7,
        origin: Some(origin),
        message_id: "<m>".into(),
        spam: false,
        release_ms: 0,
        delivery_fields: Vec::new(),
        forward_path: String::new(),
        tls: 0,
        utf8_header: false,
        screening: None,
        script: None,
        assessment: None,
        flow: None,
        child_of: String::new(),
        expanded_from: String::new(),
        local_members_only: false,
        handover: None,
        first_queue_id: String::new(),
        bulk: false,
        ..Envelope::default()
    };
    check(
        envelope,
        "0a0361406212130a0363406412036540661a040801100222016f180120012a0169300238\
         0742130a01781201681a017020042a0367406832016e4a033c6d3e",
    );
}

#[test]
fn the_customer_is_golden() {
    let envelope = Envelope {
        customer: "c".into(),
        ..Envelope::default()
    };
    check(envelope, "d2010163");
    let event = postino_proto::store::v1::TrackingEvent {
        customer: "c".into(),
        ..Default::default()
    };
    check(event, "f2010163");
}

#[test]
fn the_bulk_class_is_golden() {
    let envelope = Envelope {
        bulk: true,
        ..Envelope::default()
    };
    check(envelope, "c03901");
}

#[test]
fn extension_options_are_golden() {
    use postino_proto::mail::v1::{Notify, TlsOption};
    let recipient = |notify| Recipient {
        notify: Some(notify),
        ..Recipient::default()
    };
    let all = Notify {
        success: true,
        failure: true,
        delay: true,
    };
    let envelope = Envelope {
        recipients: vec![recipient(all), recipient(Notify::default())],
        tls: TlsOption::Required.into(),
        utf8_header: true,
        ..Envelope::default()
    };
    check(envelope, "1209a201060801100118011203a20100a80101b00101");
}

#[test]
fn the_records_of_securing_are_golden() {
    use postino_proto::admin::v1::{DomainScripts, SecureAccountResponse, SecuringStep};
    use postino_proto::mail::v1::AuthorGrant;
    let step = SecuringStep {
        kind: 6,
        action: "a".into(),
        restore: "r".into(),
        addresses: vec!["x".into()],
    };
    let report = SecureAccountResponse {
        steps: vec![step],
        ..SecureAccountResponse::default()
    };
    check(report, "0a0b08061201611a0172220178");
    let scripts = DomainScripts {
        outside_forbidden: true,
        ..DomainScripts::default()
    };
    check(scripts, "c01b01");
    let grant = AuthorGrant {
        owner: 7,
        needs_send_as: true,
        ..AuthorGrant::default()
    };
    check(grant, "0807c01b01");
}

#[test]
fn trace_contexts_are_golden() {
    let trace = TraceContext {
        traceparent: "p".into(),
        tracestate: "s".into(),
    };
    check(trace, "0a0170120173");
}

#[test]
fn contents_are_golden() {
    let range = |offset, length| Range { offset, length };
    let segment = |piece| Segment { piece: Some(piece) };
    let part = Part {
        path: vec![1, 2],
        header: Some(range(1, 2)),
        body: Some(range(3, 4)),
        encoding: "e".into(),
        content_type: "t/s".into(),
        charset: "c".into(),
        lines: 7,
        kind: PartKind::Multipart.into(),
    };
    let content = EmailContent {
        segments: vec![
            segment(segment::Piece::Literal("L".into())),
            segment(segment::Piece::Range(range(1, 2))),
        ],
        size: 2,
        lines: 3,
        header_size: 4,
        envelope: "E".into(),
        body: "B".into(),
        bodystructure: "S".into(),
        parts: vec![part],
        message_id: "<m>".into(),
        in_reply_to: "<i>".into(),
        references: vec!["<r>".into()],
        subject_base: "s".into(),
        sent_seconds: Some(-1),
        has_attachment: true,
        delivery_fields: "D".into(),
        sent_by: "d".into(),
    };
    check(
        content,
        "0a030a014c0a061204080110021002180320042a01453201423a0153421f0a020102120408\
         0110021a04080310042201652a03742f73320163380740024a033c6d3e52033c693e5a033c\
         723e62017368ffffffffffffffffff017001e2030144aa150164",
    );
}
