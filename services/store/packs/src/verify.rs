//! Checks objects against their packs' sizes and checksums.

use std::time::Duration;

use futures::TryStreamExt as _;
use postino_bucket::BucketError;
use postino_proto::admin::v1::verify_packs_response::Problem;
use postino_proto::admin::v1::{VerifyPacksRequest, VerifyPacksResponse};
use postino_proto::store::v1::Pack;
use postino_store_raft::Group;
use tokio::time::Instant;
use tonic::Status;

use crate::job::refused;
use crate::link::{Defect, Link};
use crate::{Packs, frame};

/// A call checks no more packs than this, and starts on none after this time.
const PAGE: usize = 256;
const TIME: Duration = Duration::from_secs(5);

impl Link {
    pub(crate) async fn check_size(&self, pack: &Pack) -> Result<Option<Defect>, BucketError> {
        Ok(match self.size(pack).await? {
            None => Some(Defect::Missing),
            Some(size) => (size != pack.size).then_some(Defect::Damaged),
        })
    }

    /// Downloads the object. An intact one no longer counts as bad.
    pub(crate) async fn check_content(&self, pack: &Pack) -> Result<Option<Defect>, BucketError> {
        let mut download = match self.download(pack, None).await {
            Err(error) => return Defect::of(&error).map(Some).ok_or(error),
            Ok(download) => download,
        };
        let mut hasher = blake3::Hasher::new();
        while let Some(chunk) = download.try_next().await? {
            hasher.update(&chunk);
        }
        if hasher.finalize().as_bytes()[..] != pack.checksum {
            return Ok(Some(Defect::Damaged));
        }
        self.clear(pack.shard, pack.id);
        Ok(None)
    }
}

impl Packs {
    /// Checks the next objects that the shard or a backup needs.
    pub(crate) async fn verify(
        &self,
        group: &Group,
        request: VerifyPacksRequest,
    ) -> Result<VerifyPacksResponse, Status> {
        let (began, mut checked) = (Instant::now(), VerifyPacksResponse::default());
        let survey = self.survey_page(group, request.from, PAGE + 1).await?;
        for (count, pack) in survey.packs.iter().enumerate() {
            if count == PAGE || (count > 0 && began.elapsed() > TIME) {
                checked.next = pack.id;
                break;
            }
            if !survey.claims.needs(pack) {
                continue;
            }
            let link = self.configured()?.link;
            let defect = match request.quick {
                true => link.check_size(pack).await,
                false => link.check_content(pack).await,
            };
            checked.url = link.url("");
            checked.packs += 1;
            checked.bytes += pack.size;
            if let Some(defect) = defect.map_err(refused)?
                && self.still_needs(group, pack.id).await?
            {
                link.report(pack, defect);
                checked.problems.push(Problem {
                    object: link.url(&frame::name(pack)),
                    state: defect.name().to_owned(),
                    bodies: pack.live_bodies,
                    pack: pack.id,
                });
            }
        }
        Ok(checked)
    }

    async fn still_needs(&self, group: &Group, id: u64) -> Result<bool, Status> {
        let now = self.survey_page(group, id, 1).await?;
        Ok(now.find(id).is_some_and(|pack| now.claims.needs(pack)))
    }
}
