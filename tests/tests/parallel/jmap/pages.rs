//! The embedded files of web mail and the console.

use anyhow::Result;

use crate::jmap::client::{http, start};

#[tokio::test]
async fn pages_name_compressed_immutable_assets() -> Result<()> {
    let postino = start().await?;
    let web = postino.address("web");
    for path in ["/", "/admin"] {
        let page = http(web, "GET", path, &[], b"").await?;
        assert_eq!(
            (page.status, page.header("cache-control")),
            (200, "no-cache")
        );
        assert_eq!(page.header("content-type"), "text/html; charset=utf-8");
        let policy = page.header("content-security-policy");
        assert!(
            policy.starts_with("default-src 'none'; script-src 'self' 'sha256-"),
            "{policy}"
        );
        assert!(policy.ends_with("frame-ancestors 'none'"), "{policy}");
        let text = page.text();
        let assets: Vec<&str> = text
            .split('"')
            .filter(|part| part.starts_with("/assets/"))
            .collect();
        assert!(assets.len() >= 3, "{text}");
        for asset in assets {
            let plain = http(web, "GET", asset, &[], b"").await?;
            assert_eq!((plain.status, plain.header("content-encoding")), (200, ""));
            assert!(plain.header("cache-control").ends_with("immutable"));
            for (accepted, coding) in [("gzip, br", "br"), ("gzip, br;q=0", "gzip")] {
                let coded = http(web, "GET", asset, &[("Accept-Encoding", accepted)], b"").await?;
                assert_eq!(coded.header("content-encoding"), coding);
                assert_eq!(coded.header("content-type"), plain.header("content-type"));
                assert_ne!(coded.body, plain.body);
            }
        }
    }
    let licences = http(web, "GET", "/assets/licences.txt", &[], b"").await?;
    assert!(licences.text().contains("== preact "));
    let other = "/assets/chunk-AAAAAAAA.js";
    for (query, next) in [("", 1), ("?try=15", 16)] {
        let again = http(web, "GET", &format!("{other}{query}"), &[], b"").await?;
        assert_eq!(again.status, 307);
        assert_eq!(again.header("location"), format!("{other}?try={next}"));
        assert_eq!(again.header("cache-control"), "no-store");
    }
    let last = format!("{other}?try=16");
    for path in ["/assets/missing.js", "/assets/..%2Fadmin.html", &last] {
        let missing = http(web, "GET", path, &[], b"").await?;
        assert_eq!(
            (missing.status, missing.header("cache-control")),
            (404, "no-store")
        );
    }
    Ok(())
}
