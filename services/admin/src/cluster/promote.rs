//! `postino cluster promote`, and the status of a standby.

use std::time::Instant;

use clap::Args;
use data_encoding::HEXLOWER;
use postino_proto::admin::v1::finalised_standby::Finding;
use postino_proto::cluster::v1::StandbyStatus;
use postino_proto::cluster::v1::standby_status::Phase;
use postino_store::backup::{PromoteOptions, Promoted, Tell, Told, cancel_promotion, promote};
use serde_json::{Value, json};

use crate::target::Target;
use crate::{AdminError, output};

static TELL: &Tell = &|told: Told<'_>| {
    if let Told::Line(line) = told {
        output::aside(&line);
    }
};

/// The arguments of `postino cluster promote`.
#[derive(Debug, Args)]
pub struct PromoteArgs {
    /// The gRPC endpoints of the standby's other stores, http://HOST:PORT.
    nodes: Vec<String>,
    /// Promote although this primary still writes to the archive. It then stops for good.
    #[arg(long, value_name = "CLUSTER_ID")]
    fence: Option<String>,
    /// Rehearse: leave the primary and the archive as they are. Afterwards, empty the stores.
    #[arg(long, conflicts_with = "fence")]
    drill: bool,
    /// Promote from what the stores have, because the archive is unreachable or lost. This does not fence the
    /// primary, whose id it takes: stop that yourself.
    #[arg(long, value_name = "PRIMARY_ID", conflicts_with_all = ["fence", "drill", "cancel"])]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    without_archive: Option<String>,
    /// Exit with 0 although the promotion leaves known mail behind. After a demotion, also promote although the
    /// bucket lacks packs.
    #[arg(long, conflicts_with = "cancel")]
    accept_loss: bool,
    /// End an interrupted promotion that has not claimed the archive, and follow again.
    #[arg(long, conflicts_with_all = ["fence", "drill"])]
    cancel: bool,
}

impl PromoteArgs {
    pub(crate) async fn run(self, target: &Target) -> Result<(), AdminError> {
        let (begun, channels) = (Instant::now(), target.channels()?);
        let mut members = vec![target.new_node()?];
        members.extend(self.nodes);
        if self.cancel {
            cancel_promotion(&channels, &members).await?;
            let sentence = "the stores follow the archive again";
            output::done(target.json, sentence, &json!({ "cancelled": true }));
            return Ok(());
        }
        let mut options = PromoteOptions::default();
        (options.fence, options.drill) = (self.fence, self.drill);
        (options.accept_loss, options.without_archive) = (self.accept_loss, self.without_archive);
        let promoted = promote(&channels, &members, &options, TELL).await?;
        let mut result = report(&promoted);
        result["duration_ms"] =
            json!(u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX));
        let fails = has_losses(&promoted) && !self.accept_loss;
        if fails {
            output::bad_news();
        }
        output::done(target.json, &sentences(&promoted).join("\n"), &result);
        match fails {
            true => Err(AdminError::Shown),
            false => Ok(()),
        }
    }
}

fn has_losses(promoted: &Promoted) -> bool {
    !promoted.plan.omissions.is_empty() || !promoted.finalised.losses.is_empty()
}

fn cluster_of(promoted: &Promoted) -> String {
    let cluster = promoted.plan.cluster.as_ref();
    cluster.map_or_else(String::new, |it| HEXLOWER.encode(&it.cluster_id))
}

fn report(promoted: &Promoted) -> Value {
    let (plan, finalised) = (&promoted.plan, &promoted.finalised);
    let fork = plan.fork.clone().unwrap_or_default();
    let shards = fork.ends.iter().enumerate().map(|(shard, end)| {
        json!({ "shard": shard, "term": end.term, "index": end.index, "reach_ms": end.reach_ms })
    });
    let listed = |findings: &[Finding]| -> Vec<Value> {
        let one =
            |it: &Finding| json!({ "shard": it.shard, "account": it.account, "what": it.what });
        findings.iter().map(one).collect()
    };
    json!({
        "cluster": cluster_of(promoted),
        "history": (!fork.drill && fork.unclaimed.is_none()).then_some(&plan.history),
        "without_archive": fork.unclaimed.is_some(),
        "left_out": promoted.left_out,
        "parent_cluster": fork.parent_cluster,
        "parent_history": fork.parent_history,
        "planned": fork.planned,
        "drill": fork.drill,
        "reached_ms": fork.ends.iter().map(|end| end.reach_ms).min(),
        "shards": shards.collect::<Vec<_>>(),
        "tail_messages": finalised.tail_messages,
        "unpacked": plan.unpackings.len(),
        "omissions": plan.omissions,
        "losses": listed(&finalised.losses),
        "repairs": listed(&finalised.repairs),
        "has_packs": promoted.has_packs,
    })
}

/// A shard that is this far behind the others is named.
const STALLED_MS: u64 = 30_000;

fn sentences(promoted: &Promoted) -> Vec<String> {
    let (plan, finalised) = (&promoted.plan, &promoted.finalised);
    let (fork, cluster) = (plan.fork.clone().unwrap_or_default(), cluster_of(promoted));
    let reaches = || fork.ends.iter().map(|end| end.reach_ms);
    let newest_ms = reaches().max().unwrap_or(0);
    let is_stalled = |reach_ms: u64| reach_ms + STALLED_MS < newest_ms;
    let reached_ms = reaches().filter(|ms| !is_stalled(*ms)).min().unwrap_or(0);
    let mut lines = vec![match fork.planned {
        _ if has_losses(promoted) => format!(
            "cluster {cluster} is in service, but lacks mail of its primary; its log reaches {}",
            output::time(reached_ms)
        ),
        true => format!("cluster {cluster} is in service, with all mail of its demoted primary"),
        false => format!(
            "cluster {cluster} is in service, with the mail up to {}",
            output::time(reached_ms)
        ),
    }];
    for (shard, ms) in reaches()
        .enumerate()
        .filter(|(_, ms)| !fork.planned && is_stalled(*ms))
    {
        lines.push(format!(
            "shard {shard} had stalled, and reaches only to {}",
            output::time(ms)
        ));
    }
    for omission in &plan.omissions {
        lines.push(output::harmless(&format!("left behind: {omission}")));
    }
    for (kind, findings) in [
        ("lost", &finalised.losses),
        ("repaired", &finalised.repairs),
    ] {
        lines.extend(findings.iter().map(|it| {
            let subject = format!("shard {} {}", it.shard, it.account);
            output::harmless(&format!("{kind}: {}: {}", subject.trim_end(), it.what))
        }));
    }
    if let Some(unclaimed) = &fork.unclaimed {
        lines.push(format!(
            "the old primary {} is NOT FENCED: keep it stopped, or it accepts mail and sends its queue again",
            fork.parent_cluster
        ));
        lines.push(
            "nothing is archived until the archive returns; take a backup now, and see: postino archive status"
                .to_owned(),
        );
        if !promoted.left_out.is_empty() {
            lines.push(format!(
                "the mail is on {} until these stores, which were at other positions, have joined: {}",
                output::counted(unclaimed.volumes.len() as u64, "store", "stores"),
                promoted.left_out.join(", ")
            ));
        }
    }
    if !finalised.tail_messages.is_empty() {
        let ids = finalised.tail_messages.join(", ");
        lines.push(format!(
            "these messages may not have been acknowledged, so their senders may repeat them: {ids}"
        ));
    }
    if !fork.planned || !plan.held_shards.is_empty() {
        lines.push("queued mail for other servers may have been sent, and is held until: postino queue release".to_owned());
    }
    if fork.drill {
        lines.push(
            "this is a drill: the cluster archives nothing; afterwards, empty its stores"
                .to_owned(),
        );
        return lines;
    }
    if !fork.planned {
        lines.push(postino_transfer::restore::ERASURE_PAUSED.to_owned());
        lines.push(
            "to add the mail that only the old primary has, run: postino cluster merge".to_owned(),
        );
    }
    if promoted.has_packs {
        lines
            .push("once the old primary is stopped for good, run: postino bucket adopt".to_owned());
    }
    lines
}

/// `postino cluster status` on a standby.
pub(super) fn describe(status: &StandbyStatus) -> (Vec<String>, serde_json::Value) {
    let reach_ms = status.shards.iter().map(|shard| shard.reach_ms).min();
    let (phase, what) = match status.phase() {
        Phase::Unspecified | Phase::Waiting => ("waiting", "waits for a base backup"),
        Phase::Seeding => ("seeding", "loads a base backup"),
        Phase::Following => ("following", "follows the archive"),
        Phase::Frozen => (
            "frozen",
            "is frozen by a promotion; if that was interrupted, repeat: postino cluster promote",
        ),
        Phase::Finalised | Phase::Promoted => (
            "finalised",
            "is promoted, but not started; repeat: postino cluster promote",
        ),
    };
    let mut lines = vec![format!("this store is a standby, and {what}")];
    if let Some(reach_ms) = reach_ms {
        let (primary, time) = (&status.primary, output::time(reach_ms));
        let what = match status.unreadable_packs {
            0 => "all mail",
            _ => "the log",
        };
        lines.push(format!("it has {what} of cluster {primary} up to {time}"));
    }
    if status.missing_packs > 0 {
        let packs = output::counted(status.missing_packs, "pack", "packs");
        lines.push(format!(
            "its bucket still lacks {packs}, whose bodies it keeps"
        ));
    }
    if !status.problem.is_empty() {
        lines.push(format!("problem: {}", output::harmless(&status.problem)));
    }
    let shards = status.shards.iter().enumerate().map(|(shard, it)| {
        json!({ "shard": shard, "term": it.term, "index": it.index, "reach_ms": it.reach_ms })
    });
    let standby = json!({
        "phase": phase,
        "history": status.history,
        "primary": status.primary,
        "reach_ms": reach_ms.unwrap_or(0),
        "problem": status.problem,
        "missing_packs": status.missing_packs,
        "unreadable_packs": status.unreadable_packs,
        "shards": shards.collect::<Vec<_>>(),
    });
    let all = json!({ "identity": null, "groups": [], "standby": standby });
    (lines, all)
}
