use super::*;
use crate::Selection;
use crate::tests::{get, load};

fn message(subtype: &str, text: &str) -> Message {
    let message = format!(
        "Content-Type: multipart/related; boundary=b\r\n\r\n--b\r\nContent-Type: text/{subtype}\r\n\r\n{text}\r\n\
         --b\r\nContent-Type: image/gif\r\nContent-ID: <i@x>\r\n\r\nGIF\r\n\
         --b\r\nContent-Type: image/svg+xml\r\nContent-ID: <svg>\r\n\r\n<svg/>\r\n--b--"
    );
    load(message.as_bytes(), &Selection::for_display())
}

fn fragment(message: &Message) -> String {
    super::fragment(message, RemoteImages::Block)
}

/// The style sheet and the body.
fn frame(html: &str, images: RemoteImages) -> (String, String) {
    let rendered = render(&message("html", html), "/d", Purpose::Frame, images);
    let sheet = &rendered.styles["<style>".len()..rendered.styles.len() - "</style>".len()];
    (sheet.to_owned(), rendered.html)
}

#[test]
fn active_content_is_removed() {
    for html in [
        "<script>evil()</script><script src=//evil.test></script>",
        "<img src=x onerror=evil()><body onload=evil()><details open ontoggle=evil()>",
        "<a href='javascript:evil()'>a</a><a href=' jAva&#9;script:evil()'>a</a>",
        "<a href='data:text/html,evil'>a</a><a href=/evil>a</a><a href=cid:evil ping=//evil.test>a</a>",
        "<img src=/jmap/evil><img src='data:image/svg+xml,evil'><img src=cid:evil><img src=file:///evil>",
        "<img srcset='https://evil.test/ 1x'><picture><source srcset=//evil.test></picture>",
        "<form action=//evil.test><input name=evil><button formaction=//evil.test></button></form>",
        "<iframe src=//evil.test srcdoc=evil></iframe><object data=//evil.test></object><embed src=//evil.test>",
        "<meta http-equiv=refresh content='0;//evil.test'><base href=//evil.test><link href=//evil.test>",
        "<svg onload=evil()><image href=//evil.test /><a xlink:href='javascript:evil()'>a</a></svg>",
        "<video poster=//evil.test src=//evil.test></video><!--[if mso]><img src=//evil.test><![endif]-->",
        "<style>@import '//evil.test';@import url(//evil.test);@font-face{src:url(//evil.test)}</style>",
        "<style>a{background:image-set('//evil.test' 1x);width:expression(evil());behavior:evil}</style>",
        "<style>a{background:url(javascript:evil);b:u\\72l(/evil);c:src('//evil.test');a{d:url(/evil)}}</style>",
        "<p style='background:URL( \"/evil\" );--a:-webkit-image-set(\"/evil\");-moz-binding:evil'>",
    ] {
        let (sheet, body) = frame(html, RemoteImages::Load);
        let all = sheet + &body + &fragment(&message("html", html));
        assert!(!all.contains("evil"), "{html}: {all}");
    }
}

#[test]
fn a_style_sheet_cannot_end_its_element() {
    let html = "<style>a{content:'\\3c/style>\\3cimg>'} a\\3c b{b:url/**/(x)}</style>";
    let (sheet, _) = frame(html, RemoteImages::Block);
    assert!(
        sheet.starts_with("a{content:") && !sheet.contains('<') && !sheet.contains("url("),
        "{sheet}"
    );
}

#[test]
fn remote_images_load_only_on_request() {
    for html in [
        "<img src=https://remote.test/a>",
        "<img src=' //remote.test/a'>",
        "<table background=http://remote.test/a></table>",
        "<p style='background:red u\\72l(https://remote.test/a)'>",
        "<style>@media print{a{list-style:url('https://remote.test/a')}}</style>",
    ] {
        let message = message("html", html);
        assert!(has_remote_images(&message), "{html}");
        assert!(
            document(&message, "", RemoteImages::Load).contains("//remote.test/a"),
            "{html}"
        );
        let blocked = document(&message, "", RemoteImages::Block) + &fragment(&message);
        assert!(!blocked.contains("remote.test"), "{blocked}");
    }
    assert!(!has_remote_images(&message(
        "html",
        "<a href=https://x.test><img src=cid:i@x></a>"
    )));
}

#[test]
fn an_image_is_found_by_its_location() {
    for (base, source, location, is_found) in [
        ("", "logo.gif", "logo.gif", true),
        ("https://x.test/", "logo.gif", "logo.gif", true),
        (
            "",
            "https://x.test/a.gif",
            "https://x.test/\r\n a.gif",
            true,
        ),
        (
            "https://x.test/b/",
            "../a.gif",
            "https://x.test/a.gif",
            true,
        ),
        ("", "/jmap/other.gif", "logo.gif", false),
        ("", "https://x.test/a.gif?1", "https://x.test/a.gif", false),
        ("https://x.test/", "b.gif", "https://x.test/a.gif", false),
    ] {
        let bytes = format!(
            "Content-Type: multipart/related; boundary=b\r\n\r\n\
             --b\r\nContent-Type: text/html\r\nContent-Location: {base}\r\n\r\n<img src='{source}'>\r\n\
             --b\r\nContent-Type: image/gif\r\nContent-Location: {location}\r\n\r\nGIF\r\n--b--"
        );
        let message = load(bytes.as_bytes(), &Selection::for_display());
        let rendered = render(&message, "/d", Purpose::Frame, RemoteImages::Block);
        if !is_found {
            assert_eq!(rendered.html, "<img>", "{source}");
            assert_eq!(rendered.has_remote_images, source.starts_with("https:"));
            continue;
        }
        assert_eq!(rendered.html, "<img src=\"/d/B-2/image?type=image/gif\">");
        assert!(!rendered.has_remote_images, "{source}");
        let none = || serde_json::json!({});
        let quoted = get(bytes.as_bytes(), &["safeHtml", "attachments"], none());
        let cid = quoted["attachments"][0]["cid"].as_str().unwrap();
        assert_eq!(quoted["safeHtml"], format!("<img src=\"cid:{cid}\">"));
        let standard = get(bytes.as_bytes(), &["attachments"], none());
        assert!(standard["attachments"][0]["cid"].is_null());
    }
}

#[test]
fn a_newsletter_keeps_its_layout() {
    let html = "<html><head><title>T</title><style><!-- .a>td{color:#036 !important}\
        @media (max-width:600px){.a{width:100%}} --></style></head><body bgcolor=#eee>\
        <table class=a width=600><tr><td style='padding:0 8px'><p>1<p>2<td><img src=cid:i%40x><img src=cid:svg>";
    let sheet = ".a>td{color:#036 !important;}@media (max-width:600px){.a{width:100%;}}";
    let body = "<div style=\"background-color:#eee;\"><table class=\"a\" width=\"600\"><tbody><tr>\
        <td style=\"padding:0 8px;\"><p>1</p><p>2</p></td>\
        <td><img src=\"/d/B-2/image?type=image/gif\"><img></td></tr></tbody></table></div>";
    assert_eq!(
        frame(html, RemoteImages::Block),
        (sheet.to_owned(), body.to_owned())
    );
}

#[test]
fn the_editor_gets_nothing_that_reaches_the_page() {
    let html = "<style>*{color:red}</style><p id=app class=a \
        style='position:fixed;margin:-9em;margin-top:calc(0px - 9em);color:red'><img src=cid:i@x>";
    assert_eq!(
        fragment(&message("html", html)),
        "<p style=\"color:red;\"><img src=\"cid:i@x\"></p>"
    );
}

#[test]
fn plain_text_stays_text_and_gets_links() {
    let link = "<a href=\"https://x.test/?a&amp;b\" target=\"_blank\" rel=\"noopener noreferrer nofollow\">";
    assert_eq!(
        fragment(&message("plain", "<b>\r\n(https://x.test/?a&b).")),
        format!("<div>&lt;b&gt;<br>({link}https://x.test/?a&amp;b</a>).</div>")
    );
}

#[test]
fn a_link_ends_before_cjk_text() {
    for (text, url) in [
        ("详见https://x.test/a，谢谢", "https://x.test/a"),
        ("https://x.test/a1をご覧ください", "https://x.test/a1"),
        ("（https://x.test/wiki/北京）。", "https://x.test/wiki/北京"),
    ] {
        let html = fragment(&message("plain", text));
        assert!(html.contains(&format!(">{url}</a>")), "{html}");
    }
}

#[test]
fn anchors_stay_in_a_frame_but_not_in_the_editor() {
    let html = "<a href=#two>a</a><a name=two>b</a><img name=body>";
    let (_, body) = frame(html, RemoteImages::Block);
    assert!(body.contains("href=\"#two\"") && body.contains("name=\"two\""));
    assert!(!body.contains("body"));
    assert!(!fragment(&message("html", html)).contains("two"));
}

#[test]
fn depth_and_size_are_bounded() {
    let (_, deep) = frame(&("<div>".repeat(2000) + "text"), RemoteImages::Block);
    assert_eq!(deep, "<div>".repeat(256) + "text" + &"</div>".repeat(256));
    let attributes: Vec<String> = (0..200).map(|number| format!("a{number}")).collect();
    for html in [
        "<br>".repeat(60_000),
        format!("<p {}>", attributes.join(" ")),
        format!("<p {}>", "a ".repeat(40_000)),
        format!("<b title={}>{}", "a".repeat(100_000), "<p>a".repeat(1000)),
    ] {
        let (_, body) = frame(&html, RemoteImages::Block);
        assert!(
            body.ends_with(CUT) && body.len() < 300_000,
            "{}",
            &html[..20]
        );
    }
    let nested = format!("<style>a{{b:{}}}</style>", "(".repeat(100_000));
    assert_eq!(frame(&nested, RemoteImages::Block).0, "a{}");
}
