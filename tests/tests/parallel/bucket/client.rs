//! `postino_bucket::Bucket` against a real server, cross-checked with curl.

use std::time::Duration;

use anyhow::Result;
use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _};
use postino_bucket::{Bucket, BucketError, Entry, Keys};
use postino_tests::bucket::{Fault, KEY_ID, S3, SECRET, Share};
use postino_types::Secret;

fn open(s3: &S3, prefix: &str) -> Result<Bucket> {
    Ok(Bucket::open(&s3.url(prefix).parse()?, &s3.access())?)
}

fn random(length: usize) -> Bytes {
    let mut content = vec![0; length];
    fastrand::Rng::with_seed(35).fill(&mut content);
    content.into()
}

async fn names(bucket: &Bucket, directory: &str) -> Result<Vec<String>, BucketError> {
    let entries: Vec<Entry> = bucket.list(directory).try_collect().await?;
    let mut names: Vec<String> = entries.into_iter().map(|entry| entry.name).collect();
    names.sort();
    Ok(names)
}

#[tokio::test]
async fn the_client_works_with_a_real_server() -> Result<()> {
    let s3 = S3::start().await?;
    objects_are_written_read_and_deleted(&s3).await?;
    odd_names_mean_the_same_to_curl(&s3).await?;
    a_listing_has_several_pages(&s3).await?;
    wrong_keys_are_denied(&s3).await?;
    a_missing_bucket_is_an_error(&s3).await?;
    single_faults_are_retried(&s3).await?;
    lasting_faults_are_temporary_errors(&s3).await
}

async fn objects_are_written_read_and_deleted(s3: &S3) -> Result<()> {
    let (bucket, content) = (open(s3, "plain")?, random(5 << 20));
    bucket.put("a/b", content.clone()).await?;
    assert!(bucket.get("a/b").await? == content);
    assert!(s3.curl("mail/plain/a/b", &[], b"").await?.stdout == content);
    assert_eq!(bucket.size("a/b").await?, Some(5 << 20));

    s3.proxy.take_requests();
    assert_eq!(bucket.get_range("a/b", 7..19).await?, content[7..19]);
    let requests = s3.proxy.take_requests();
    assert_eq!(requests.len(), 1, "{requests:?}");
    assert_eq!(requests[0].key, "plain/a/b");
    assert_eq!(requests[0].range.as_deref(), Some("bytes=7-18"));
    let end = bucket.get_range("a/b", (5 << 20) - 3..6 << 20).await?;
    assert_eq!(end, content[content.len() - 3..]);
    let beyond = bucket.get_range("a/b", 6 << 20..7 << 20).await;
    assert!(
        matches!(beyond, Err(BucketError::OutOfRange(_))),
        "{beyond:?}"
    );

    let again = bucket.create("a/b", "other".into()).await;
    assert!(matches!(again, Err(BucketError::Exists(_))), "{again:?}");
    assert_eq!(bucket.size("a/b").await?, Some(5 << 20));
    bucket.create("empty", Bytes::new()).await?;
    assert_eq!(bucket.get("empty").await?, "");
    assert_eq!(bucket.directories("").await?, ["a"]);

    bucket.delete("a/b").await?;
    bucket.delete("a/b").await?;
    assert_eq!(bucket.size("a/b").await?, None);
    let gone = bucket.get("a/b").await;
    assert!(matches!(gone, Err(BucketError::NotFound(_))), "{gone:?}");
    assert_eq!(names(&bucket, "").await?, ["empty"]);
    Ok(())
}

async fn odd_names_mean_the_same_to_curl(s3: &S3) -> Result<()> {
    let bucket = open(s3, "März")?;
    let odd = [
        ("100%", "100%25"),
        ("a b+c", "a%20b%2Bc"),
        ("q?x=1&y#z", "q%3Fx%3D1%26y%23z"),
        ("t/12:00<&>", "t/12%3A00%3C%26%3E"),
        ("日本", "%E6%97%A5%E6%9C%AC"),
    ];
    for (name, encoded) in odd {
        let path = format!("mail/M%C3%A4rz/{encoded}");
        bucket.put(name, name.into()).await?;
        assert_eq!(s3.curl(&path, &[], b"").await?.success()?, name);
        let put = [
            "-X",
            "PUT",
            "--data-binary",
            "@-",
            "-H",
            "Content-Type: a/b",
        ];
        s3.curl(&path, &put, b"by curl").await?.success()?;
        assert_eq!(bucket.get(name).await?, "by curl");
    }
    assert_eq!(names(&bucket, "").await?, odd.map(|(name, _)| name));
    Ok(())
}

async fn a_listing_has_several_pages(s3: &S3) -> Result<()> {
    let direct = s3.objects("many")?;
    let expected: Vec<String> = (0..1010).map(|n| format!("d/{}/{n:04}", n / 400)).collect();
    let puts = futures::stream::iter(&expected).map(|name| direct.put(name, Bytes::new()));
    puts.buffer_unordered(8).try_collect::<()>().await?;
    // Its name starts with that of the directory.
    direct.put("d2/other", Bytes::new()).await?;
    s3.proxy.take_requests();
    assert_eq!(names(&open(s3, "many")?, "d").await?, expected);
    assert!(s3.proxy.take_requests().len() > 1);
    Ok(())
}

async fn wrong_keys_are_denied(s3: &S3) -> Result<()> {
    for (id, secret) in [(KEY_ID, "wrong"), ("UNKNOWN", SECRET)] {
        let mut access = s3.access();
        access.keys = Some(Keys::new(id.to_owned(), Secret::new(secret)));
        let bucket = Bucket::open(&s3.url("plain").parse()?, &access)?;
        let errors = [
            bucket.get("empty").await.err(),
            bucket.size("empty").await.err(),
            bucket.put("new", "x".into()).await.err(),
            bucket.delete("empty").await.err(),
            bucket.directories("").await.err(),
            names(&bucket, "").await.err(),
        ];
        let is_denied = |error: &Option<_>| matches!(error, Some(BucketError::Denied(_)));
        assert!(errors.iter().all(is_denied), "{errors:#?}");
    }
    Ok(())
}

async fn a_missing_bucket_is_an_error(s3: &S3) -> Result<()> {
    let bucket = Bucket::open(&"s3://absent/x".parse()?, &s3.access())?;
    let errors = [
        bucket.put("a", "x".into()).await.err(),
        bucket.get("a").await.err(),
        names(&bucket, "").await.err(),
    ];
    for error in errors {
        let said = error.map(|error| error.to_string()).unwrap_or_default();
        assert!(said.contains("s3://absent/x"), "{said:?}");
    }
    Ok(())
}

const FAULTS: [Fault; 5] = [
    Fault::Unavailable,
    Fault::Silent,
    Fault::LostResponse,
    Fault::SilentBody,
    Fault::CutBody,
];

async fn single_faults_are_retried(s3: &S3) -> Result<()> {
    let mut access = s3.access();
    access.timeout = Duration::from_millis(500);
    let bucket = Bucket::open(&s3.url("retried").parse()?, &access)?;
    let content = random(100_000);
    for fault in FAULTS {
        let name = format!("{fault:?}");
        s3.proxy.inject(fault, Share::Next(1));
        bucket.put(&name, content.clone()).await?;
        s3.proxy.inject(fault, Share::Next(2));
        s3.proxy.take_requests();
        let read = bucket.get_range(&name, 10..90_000).await?;
        assert!(read == content[10..90_000], "{fault:?}");
        assert!(s3.proxy.take_requests().len() >= 3, "{fault:?}");
        s3.proxy.inject(fault, Share::Next(1));
        let listed: Vec<_> = bucket.list("").try_collect().await?;
        assert!(listed.iter().any(|it| it.name == name), "{fault:?}");
    }
    s3.proxy.heal()
}

async fn lasting_faults_are_temporary_errors(s3: &S3) -> Result<()> {
    let mut access = s3.access();
    (access.timeout, access.retry_for) = (Duration::from_millis(200), Duration::from_millis(300));
    let bucket = Bucket::open(&s3.url("retried").parse()?, &access)?;
    let fails = async || {
        let (read, size) = tokio::join!(bucket.get("Silent"), bucket.size("Silent"));
        let errors = [read.err(), size.err()];
        let is_failed = |error: &Option<_>| matches!(error, Some(BucketError::Failed { .. }));
        assert!(errors.iter().all(is_failed), "{errors:?}");
    };
    for fault in [Fault::Unavailable, Fault::Silent, Fault::LostResponse] {
        s3.proxy.inject(fault, Share::All);
        fails().await;
    }
    s3.proxy.refuse().await;
    fails().await;
    s3.proxy.heal()?;
    assert_eq!(open(s3, "retried")?.get("Silent").await?.len(), 100_000);
    Ok(())
}
