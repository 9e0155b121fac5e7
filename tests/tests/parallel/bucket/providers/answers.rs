//! Error responses and listings.

use anyhow::{Context, Result};
use futures::TryStreamExt as _;
use postino_bucket::{Bucket, BucketError, Entry};
use postino_tests::bucket::{Answer, Request, S3};

use super::list_backups;

/// Ends the previous policies, and forgets the requests.
fn open(s3: &S3, prefix: &str) -> Result<Bucket> {
    s3.proxy.heal()?;
    s3.proxy.take_requests();
    Ok(Bucket::open(&s3.url(prefix).parse()?, &s3.access())?)
}

fn methods(s3: &S3) -> Vec<String> {
    let requests = s3.proxy.take_requests().into_iter();
    requests.map(|request| request.method).collect()
}

/// A header's value, if the signature covers it. Amazon S3 refuses these headers otherwise.
pub(super) fn signed<'a>(request: &'a Request, name: &str) -> Option<&'a str> {
    let mut signed = request.header("authorization")?.split(['=', ';', ',']);
    request.header(name).filter(|_| signed.any(|it| it == name))
}

pub(super) async fn uploads_have_a_signed_checksum(s3: &S3) -> Result<()> {
    let bucket = open(s3, "locked")?;
    bucket.put("a", "abc".into()).await?;
    bucket.create("b", "".into()).await?;
    let requests = s3.proxy.take_requests();
    let sums: Vec<_> = requests
        .iter()
        .map(|it| signed(it, "content-md5"))
        .collect();
    // RFC 1321, A.5.
    let expected = ["kAFQmDzST7DWlj99KOF/cg==", "1B2M2Y8AsgTpgAmY7PhCfg=="];
    assert_eq!(sums, expected.map(Some));
    Ok(())
}

pub(super) async fn create_needs_no_conditional_writes(s3: &S3) -> Result<()> {
    let bucket = open(s3, "plain")?;
    s3.proxy
        .answer(|it| (it.method == "PUT").then_some(Answer::NOT_IMPLEMENTED));
    assert!(bucket.create("a", "none".into()).await.is_err() && bucket.has_conditional_writes());

    let bucket = open(s3, "plain")?;
    s3.proxy.answer(|it| {
        it.header("if-none-match")
            .and(Some(Answer::NOT_IMPLEMENTED))
    });
    bucket.create("a", "first".into()).await?;
    assert_eq!(methods(s3), ["PUT", "HEAD", "PUT"]);
    let again = bucket.create("a", "second".into()).await;
    assert!(matches!(again, Err(BucketError::Exists(_))), "{again:?}");
    assert_eq!(methods(s3), ["HEAD"]);
    // A failed check does not mean that the object is absent.
    s3.proxy
        .answer(|it| (it.method == "HEAD").then_some(Answer::ACCESS_DENIED));
    let unchecked = bucket.create("a", "third".into()).await;
    assert!(unchecked.is_err_and(|error| error.is_denied()));
    assert_eq!(bucket.get("a").await?, "first");
    Ok(())
}

pub(super) async fn errors_show_the_code(s3: &S3) -> Result<()> {
    let bucket = open(s3, "codes")?;
    let mut once = Some(Answer::STALLED);
    s3.proxy.answer(move |_| once.take());
    bucket.create("a", "content".into()).await?;
    assert_eq!(methods(s3), ["PUT", "PUT"]);

    for answer in [Answer::ACCESS_DENIED, Answer::LOCKED] {
        s3.proxy.heal()?;
        s3.proxy.answer(move |_| Some(answer));
        let error = bucket.delete("a").await.err().context("a denial")?;
        let said = format!("{} {}: {}", answer.status, answer.code, answer.message);
        let is_shown = error.to_string().contains(&said);
        assert!(error.is_denied() && is_shown, "{error}");
        assert_eq!(methods(s3), ["DELETE"]);
    }

    s3.proxy.heal()?;
    s3.proxy.archive("codes/a");
    let error = bucket.get("a").await.err().context("no content")?;
    assert!(error.is_archived() && !error.is_denied(), "{error}");
    assert_eq!(bucket.size("a").await?, Some(7));

    s3.proxy.answer(|_| Some(Answer::SKEWED));
    let listed = list_backups(s3, "codes", &[]).await?;
    let said = &listed.stderr;
    let is_clear = said.contains("403 RequestTimeTooSkewed") && said.contains("clock");
    assert!(listed.code == 1 && is_clear, "{said}");
    assert!(!said.contains("credentials"), "{said}");

    s3.proxy.heal()?;
    bucket.ping("absent").await?;
    let absent = Bucket::open(&"s3://absent".parse()?, &s3.access())?;
    assert!(
        absent
            .ping("a")
            .await
            .is_err_and(|it| it.is_missing_bucket())
    );
    assert!(
        bucket
            .get("absent")
            .await
            .is_err_and(|it| !it.is_missing_bucket())
    );
    Ok(())
}

pub(super) async fn odd_keys_are_not_listed(s3: &S3) -> Result<()> {
    let bucket = open(s3, "b")?;
    bucket.put("real/file", "content".into()).await?;
    s3.proxy
        .list_also(&["b/", "b//x", "b/./y", "b/real/", "b/&#x1;", "b/empty"]);
    let entries: Vec<Entry> = bucket.list("").try_collect().await?;
    let names: Vec<&str> = entries.iter().map(|entry| &*entry.name).collect();
    assert_eq!(names, ["real/file", "empty"]);
    assert_eq!(bucket.directories("").await?, ["real"]);
    list_backups(s3, "b", &[]).await?.success().map(drop)
}

/// SeaweedFS has no KMS here, so this ends at the proxy.
pub(super) async fn a_kms_key_is_named_in_uploads(s3: &S3) -> Result<()> {
    open(s3, "kms")?;
    s3.proxy.answer(|_| Some(Answer::ACCESS_DENIED));
    let (url, mut access) = (s3.url("kms").parse()?, s3.access());
    access.upload.kms_key_id = Some("alias/mail".to_owned());
    let bucket = Bucket::open(&url, &access)?;
    assert!(bucket.put("a", "x".into()).await.is_err() && bucket.get("a").await.is_err());
    let requests = s3.proxy.take_requests();
    let names = ["", "-aws-kms-key-id"].map(|end| format!("x-amz-server-side-encryption{end}"));
    let sent = |at: usize| names.each_ref().map(|name| signed(&requests[at], name));
    assert_eq!(sent(0), [Some("aws:kms"), Some("alias/mail")]);
    // Amazon S3 refuses them in a GET.
    assert_eq!(sent(1), [None, None]);

    access.upload.server_side_encryption = Some("AES256".to_owned());
    let refused = Bucket::open(&url, &access).err();
    assert!(matches!(refused, Some(BucketError::Settings(_))));
    s3.proxy.heal()
}
