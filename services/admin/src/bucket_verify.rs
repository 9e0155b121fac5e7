//! The part of `postino cluster verify` that checks the objects in the bucket.

use std::time::Duration;

use clap::{Arg, ArgAction, ArgMatches, Command, FromArgMatches, Subcommand};
use futures::{StreamExt as _, stream};
use indicatif::HumanBytes;
use postino_client::{CallError, Channel};
use postino_proto::admin::v1::bucket_client::BucketClient;
use postino_proto::admin::v1::{VerifyPacksRequest, VerifyPacksResponse};
use serde::Serialize;

use super::cluster::ClusterAction;
use super::cluster_shards::{self, ClusterCommand};
use super::progress::{Progress, Unit};
use super::target::{ANSWER, Target, patiently};
use super::{AdminError, cluster_verify, output};

/// Shards that are checked at once.
const AT_ONCE: usize = 4;
/// The timeout of one call, which downloads at least one object.
const CALL: Duration = Duration::from_secs(600);

/// How objects are checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Depth {
    Size,
    Content,
}

/// The subcommands of `postino cluster`, with `verify --quick`. The released [`ClusterAction`] cannot
/// get that field.
#[derive(Debug)]
pub struct ClusterLine {
    command: ClusterCommand,
    depth: Depth,
}

impl FromArgMatches for ClusterLine {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let verify = matches.subcommand_matches("verify");
        Ok(Self {
            command: ClusterCommand::from_arg_matches(matches)?,
            depth: match verify.is_some_and(|verify| verify.get_flag("quick")) {
                true => Depth::Size,
                false => Depth::Content,
            },
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Subcommand for ClusterLine {
    fn augment_subcommands(command: Command) -> Command {
        let quick = Arg::new("quick")
            .long("quick")
            .action(ArgAction::SetTrue)
            .help("Compare only the sizes of the objects in the bucket, and download none");
        ClusterCommand::augment_subcommands(command).mut_subcommand("verify", |it| it.arg(quick))
    }

    fn augment_subcommands_for_update(command: Command) -> Command {
        Self::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        ClusterCommand::has_subcommand(name)
    }
}

impl ClusterLine {
    /// Runs `postino cluster`.
    #[postino_boxed::boxed(local)]
    pub async fn run(self, target: Target) -> Result<(), AdminError> {
        match self.command {
            ClusterCommand::Nodes(ClusterAction::Verify { shard, patience }) => {
                let patience = Duration::from_secs(patience);
                cluster_verify::run(shard, patience, self.depth, &target).await
            }
            command => cluster_shards::run(command, target).await,
        }
    }
}

/// What the check found.
#[derive(Default, Serialize)]
pub(crate) struct Objects {
    checked: u64,
    bytes: u64,
    problems: Vec<Problem>,
}

#[derive(Serialize)]
struct Problem {
    shard: u32,
    /// Empty if the shard could not be checked.
    object: String,
    /// "missing", "damaged", or why the shard could not be checked.
    state: String,
    bodies: u64,
}

impl Objects {
    /// Checks the objects of these shards.
    pub(crate) async fn check(
        shards: &[u32],
        depth: Depth,
        target: &Target,
    ) -> Result<Self, AdminError> {
        let client = BucketClient::new(target.reach(&target.endpoint()?)?.0);
        let progress = Progress::new(Unit::Octets, 0);
        let mail = stream::iter(shards.iter().filter(|shard| **shard > 0));
        let checks = mail.map(|shard| check_shard(&client, *shard, depth, &progress));
        let (mut checks, mut all) = (checks.buffered(AT_ONCE), Self::default());
        while let Some(mut one) = checks.next().await {
            all.checked += one.checked;
            all.bytes += one.bytes;
            all.problems.append(&mut one.problems);
        }
        Ok(all)
    }

    pub(crate) fn are_intact(&self) -> bool {
        self.problems.is_empty()
    }

    /// Prints nothing for a cluster without objects.
    pub(crate) fn show(&self) {
        if !self.are_intact() {
            output::line(&"");
            output::rows(
                false,
                &["shard", "object", "bodies", "state"],
                &self.problems,
            );
            output::line(&"");
            output::line(&match self.problems.iter().all(|it| it.object.is_empty()) {
                true => "not all objects in the bucket could be checked; see postino bucket status",
                false => {
                    "restore the missing or damaged objects from the bucket's earlier versions or its replica"
                }
            });
        } else if self.checked > 0 {
            let (count, size) = (self.checked, HumanBytes(self.bytes));
            output::line(&format_args!(
                "all {count} objects in the bucket are intact ({size})"
            ));
        }
    }

    fn add(&mut self, shard: u32, page: VerifyPacksResponse) {
        self.checked += page.packs;
        self.bytes += page.bytes;
        self.problems
            .extend(page.problems.into_iter().map(|it| Problem {
                shard,
                object: it.object,
                state: it.state,
                bodies: it.bodies,
            }));
    }
}

async fn check_shard(
    client: &BucketClient<Channel>,
    shard: u32,
    depth: Depth,
    progress: &Progress,
) -> Objects {
    let (mut found, mut from, quick) = (Objects::default(), 0, depth == Depth::Size);
    loop {
        let request = VerifyPacksRequest { shard, from, quick };
        let page = patiently(ANSWER, request, async |mut request| {
            request.set_timeout(CALL);
            client.clone().verify_packs(request).await
        });
        match page.await {
            Ok(page) => {
                progress.add(page.bytes);
                from = page.next;
                found.add(shard, page);
                if from == 0 {
                    return found;
                }
            }
            // A store of an earlier release, so the cluster has no objects.
            Err(AdminError::Node(status))
                if CallError::from(status.clone()).is_unknown_method() =>
            {
                return found;
            }
            Err(error) => {
                found.problems.push(Problem {
                    shard,
                    object: String::new(),
                    state: error.to_string(),
                    bodies: 0,
                });
                return found;
            }
        }
    }
}
