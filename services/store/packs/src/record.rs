//! The record of a shard's claim in the bucket: the object `CLUSTER/owner/SHARD/GENERATION-TOKEN`.
//!
//! Only the name counts, so a record is never read or changed. Its content is for operators.

use postino_bucket::BucketError;
use postino_proto::store::v1::BucketClaim;

use crate::link::Link;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) generation: u64,
    token: u64,
}

impl Record {
    pub(crate) fn of(claim: &BucketClaim) -> Self {
        Self {
            generation: claim.generation,
            token: claim.token,
        }
    }

    fn parse(name: &str) -> Option<Self> {
        let (generation, token) = name.rsplit('/').next()?.split_once('-')?;
        let record = Self {
            generation: generation.parse().ok()?,
            token: u64::from_str_radix(token, 16).ok()?,
        };
        (token.len() == 16).then_some(record)
    }

    pub(crate) fn name(self, cluster: &str, shard: u32) -> String {
        let (directory, Self { generation, token }) = (directory(cluster, shard), self);
        format!("{directory}/{generation:010}-{token:016x}")
    }

    /// Whether it proves that the shard with this claim is a copy.
    pub(crate) fn supersedes(self, claim: &BucketClaim) -> bool {
        self.generation >= claim.generation && self != Self::of(claim)
    }
}

fn directory(cluster: &str, shard: u32) -> String {
    format!("{cluster}/owner/{shard:04}")
}

/// A claim with a new token, and without volumes. Generation 0 gets no record.
pub(crate) fn claim(cluster: String, generation: u64) -> BucketClaim {
    BucketClaim {
        cluster,
        generation,
        token: u64::from_be_bytes(postino_seal::random()).max(1),
        volumes: Vec::new(),
    }
}

pub(crate) async fn list(
    link: &Link,
    cluster: &str,
    shard: u32,
) -> Result<Vec<Record>, BucketError> {
    let listed = link.list(&directory(cluster, shard)).await?;
    let records = listed.iter().filter_map(|it| Record::parse(&it.name));
    Ok(records.collect())
}

pub(crate) async fn put(link: &Link, shard: u32, claim: &BucketClaim) -> Result<(), BucketError> {
    let mut text = format!("cluster {}\nshard {shard}\n", claim.cluster);
    for it in &claim.volumes {
        text += &format!("node {} volume {}\n", it.node, it.volume);
    }
    let name = Record::of(claim).name(&claim.cluster, shard);
    link.put_named(&name, text.into()).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_is_golden_and_only_a_foreign_record_that_is_as_new_supersedes() {
        let own = BucketClaim {
            token: 0xab,
            ..claim("c".into(), 5)
        };
        let name = Record::of(&own).name("c", 7);
        assert_eq!(name, "c/owner/0007/0000000005-00000000000000ab");
        for (name, expected) in [
            (&*name, Some(false)),
            ("0000000004-00000000000000ff", Some(false)),
            ("0000000005-00000000000000aa", Some(true)),
            ("0000000006-00000000000000ab", Some(true)),
            ("2027-01", None),
            ("notes", None),
        ] {
            let found = Record::parse(name).map(|record| record.supersedes(&own));
            assert_eq!(found, expected, "{name}");
        }
    }
}
