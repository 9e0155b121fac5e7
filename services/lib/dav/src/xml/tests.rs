use super::*;

fn parse(text: &str) -> Result<Element, XmlError> {
    Element::parse(text.as_bytes())
}

#[test]
fn namespaces_attributes_and_mixed_content_survive_writing() {
    let text = r#"<a xmlns="urn:a&amp;b" xmlns:d="DAV:" xmlns:o="urn:o" o:k="1&#10;&quot;" k="2"
        xml:lang="de">x&#13;&lt;<d:href><![CDATA[<&]]></d:href>y<b xmlns=""><o:c/></b></a>"#;
    let root = parse(text).unwrap();
    assert_eq!((root.name(), root.text()), (("urn:a&b", "a"), "x\r<"));
    assert_eq!(root.attribute("k"), Some("2"));
    assert_eq!(root.child((DAV, "href")).unwrap().text(), "<&");
    assert!(root.child(("", "b")).is_some() && root.find(("urn:o", "c")).is_some());
    assert_eq!(parse(&root.to_document()), Ok(root));
}

#[test]
fn a_byte_order_mark_selects_the_encoding() {
    let text = "\u{feff}<a>ü😀</a>";
    let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
    for bytes in [text.as_bytes(), &little, &big] {
        assert_eq!(Element::parse(bytes).unwrap().text(), "ü😀");
    }
    assert_eq!(Element::parse(b"<a>\xfc</a>"), Err(XmlError::Encoding));
}

#[test]
fn malformed_documents_are_refused() {
    for text in [
        "",
        "<a>",
        "<a></b>",
        "<a/><a/>",
        "<a/>x",
        "<p:a/>",
        "<a>&e;</a>",
        "<a&/>",
        "<a b/>",
    ] {
        assert!(matches!(parse(text), Err(XmlError::Malformed(_))), "{text}");
    }
    let with_entity = r#"<!DOCTYPE a [<!ENTITY e "x">]><a>&e;</a>"#;
    assert_eq!(parse(with_entity), Err(XmlError::Doctype));
}

#[test]
fn limits_are_exact() {
    let nested = |depth| parse(&("<a>".repeat(depth) + &"</a>".repeat(depth)));
    assert!(nested(MAX_DEPTH).is_ok());
    assert_eq!(
        nested(MAX_DEPTH + 1),
        Err(XmlError::Limit(MAX_DEPTH, "levels"))
    );
    assert!(Element::parse_up_to(b"<a b=''><c/></a>", 3).is_ok());
    assert!(Element::parse_up_to(b"<a b=''><c/></a>", 2).is_err());
}

#[test]
fn control_characters_are_not_written() {
    let element = Element::new((DAV, "a")).with_text("\0\u{b}\u{ffff}]]>");
    assert!(
        element
            .to_document()
            .ends_with(">\u{fffd}\u{fffd}\u{fffd}]]&gt;</D:a>")
    );
}
