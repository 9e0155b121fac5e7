//! Each round plants a delay in a random place. Jaeger alone, and `postino trace` alone, must then name the place and
//! the length. `POSTINO_DELAY_ROUNDS` sets the number of rounds, and `PROPTEST_RNG_SEED` selects others.

mod client;
mod milter;
mod name_server;
mod plan;
mod plant;
mod readers;
mod rules;
mod site;
mod victims;

use anyhow::{Result, ensure};
use futures::{StreamExt, stream};
use postino_tests::seed;

use self::plan::Round;
use self::plant::Seen;
use self::readers::Tracked;
use self::rules::Evidence;
use self::site::Site;
use crate::backend::Jaeger;

const ROUNDS: u16 = 4;
/// Rounds that run, or are read, at the same time.
const AT_ONCE: usize = 4;

/// Plays all rounds, and returns them in the order of their numbers.
async fn play<'a>(site: &Site, rounds: &'a [Round]) -> Result<Vec<(&'a Round, Result<Seen>)>> {
    let one = |round: &'a Round| async move { (round, plant::play(site, round).await) };
    let (alone, together): (Vec<&Round>, Vec<&Round>) =
        rounds.iter().partition(|it| it.place.delays_all_mail());
    let together = stream::iter(together).map(one);
    let mut played: Vec<_> = together.buffer_unordered(AT_ONCE).collect().await;
    // The last one has the restart. It gives the other rounds' late events time to reach the history.
    for round in alone {
        played.push(one(round).await);
        site.recover().await?;
    }
    played.sort_by_key(|(round, _)| round.number);
    Ok(played)
}

/// Stops the cluster, so that it exports its last spans, and waits until Jaeger has the trace of each message.
async fn export(site: &Site, jaeger: &Jaeger) -> Result<()> {
    site.cluster.down().await?;
    let spans = site.receiver.spans();
    jaeger.post(&spans).await?;
    for root in spans.iter().filter(|it| it.name == "smtp.transaction") {
        let count = spans.iter().filter(|it| it.trace == root.trace).count();
        jaeger.trace(&root.trace, count).await?;
    }
    Ok(())
}

/// Returns what is known of a round, and the rules that are broken.
async fn examine<'a>(
    site: &Site,
    jaeger: &Jaeger,
    round: &'a Round,
    seen: Result<Seen>,
    tracked: Result<Tracked>,
) -> Result<(Evidence<'a>, Vec<String>)> {
    let evidence = Evidence {
        round,
        seen: seen?,
        traced: readers::in_jaeger(jaeger, &round.message_id()).await?,
        tracked: tracked?,
        logged: readers::in_log(&site.cluster, &round.recipient())?,
    };
    let mut misses = evidence.misses();
    if let Some(dead) = &evidence.seen.planted.dead {
        misses.extend(victims::misses(jaeger, &evidence.traced.trace, dead).await?);
    }
    Ok((evidence, misses))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_planted_delay_is_named_with_its_length() -> Result<()> {
    let count = std::env::var("POSTINO_DELAY_ROUNDS").map_or(Ok(ROUNDS), |it| it.parse())?;
    let rounds = plan::rounds(count, seed::case(0));
    let jaeger = Jaeger::start().await?;
    let site = Site::start(&rounds).await?;
    let played = play(&site, &rounds).await?;
    let recipients = Vec::from_iter(rounds.iter().map(Round::recipient));
    let histories = stream::iter(&recipients).map(|to| readers::in_history(&site, to));
    let histories: Vec<_> = histories.buffered(AT_ONCE).collect().await;
    export(&site, &jaeger).await?;

    let (mut missed, mut exact) = (Vec::new(), 0_usize);
    for ((round, seen), tracked) in played.into_iter().zip(histories) {
        let name = format!(
            "round {}, {:?}, {:?}",
            round.number, round.place, round.route
        );
        let misses = match examine(&site, &jaeger, round, seen, tracked).await {
            Ok((evidence, misses)) => {
                println!("{name}: {evidence}");
                exact += usize::from(misses.is_empty() && evidence.is_exact());
                misses
            }
            Err(error) => {
                println!("{name}: no result");
                vec![format!("{error:#}")]
            }
        };
        for miss in &misses {
            println!("    MISS: {miss}");
        }
        if !misses.is_empty() {
            missed.push(round.number);
        }
    }
    let (all, passed) = (rounds.len(), rounds.len() - missed.len());
    println!("{passed} of {all} rounds pass, {exact} within 5 % or 50 ms of the estimates");
    ensure!(
        missed.is_empty(),
        "rounds {missed:?} have a miss{}",
        site.cluster.logs()
    );
    Ok(())
}
