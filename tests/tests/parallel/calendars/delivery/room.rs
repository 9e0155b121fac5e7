//! Two access processes book one room for the same hour while processes are killed.
//!
//! `POSTINO_ROOM_ROUNDS` sets the number of hours. A batch of rounds does not wait for the answers to the
//! previous one, so each kill finds messages at every stage.

use std::ops::Range;

use anyhow::Result;
use futures::future::try_join_all;
use postino_tests::dav::{Dav, Site};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};

use super::{ROOM, listed, meeting};

const ROUNDS: usize = 12;
/// The most rounds between two kills.
const BATCH: usize = 20;

fn uid(user: &Dav, round: usize) -> String {
    format!("room-{round}-{}", user.user.replace('@', "."))
}

fn path(user: &Dav, round: usize) -> String {
    user.calendar(&format!("default/{}.ics", uid(user, round)))
}

/// Repeats each PUT until it has succeeded, as a calendar client does.
async fn book(users: &[Dav; 2], rounds: Range<usize>) -> Result<()> {
    let bookings = rounds.flat_map(|round| users.iter().map(move |user| (user, round)));
    let puts = bookings.map(async |(user, round)| {
        let (path, event) = (
            path(user, round),
            meeting(&uid(user, round), 24 + round, &user.user, &[ROOM]),
        );
        let put = async || {
            let reply = user
                .send("PUT", &path, &[("If-None-Match", "*")], &event)
                .await;
            reply.ok().filter(|it| it.status != 503 && it.status != 429)
        };
        let reply = until(&path, seconds(180), put).await?;
        assert!(
            matches!(reply.status, 201 | 412),
            "{} {}",
            reply.status,
            reply.text()
        );
        anyhow::Ok(())
    });
    try_join_all(puts).await.map(drop)
}

async fn victim(cluster: &Cluster, batch: usize, room_shard: u32) -> Result<String> {
    Ok(match batch % 6 {
        0 => "access-1".into(),
        1 => cluster.leader(room_shard).await?,
        2 => "queue-1".into(),
        3 => "access-2".into(),
        4 => cluster.leader(3 - room_shard).await?,
        _ => cluster.leader(0).await?,
    })
}

/// Waits for the room's answer in the organiser's event.
async fn is_accepted(user: &Dav, round: usize) -> Result<bool> {
    let path = path(user, round);
    let answer = async || {
        let event = user.get(&path).await.ok()?;
        let room = event.lines().find(|it| it.ends_with(ROOM))?;
        let is_accepted = room.contains("PARTSTAT=ACCEPTED");
        (is_accepted || room.contains("PARTSTAT=DECLINED")).then_some(is_accepted)
    };
    until(&format!("an answer in {path}"), seconds(180), answer).await
}

async fn message_counts(cluster: &Cluster) -> Result<Vec<u64>> {
    cluster.until_queue_is_empty(seconds(180)).await?;
    try_join_all([ALICE, BOB, ROOM].map(|it| listed(cluster, it, "used_messages"))).await
}

/// The UIDs in the room's calendar, sorted.
async fn bookings(delegate: &Dav) -> Result<Vec<String>> {
    let mut uids = Vec::new();
    for path in delegate
        .list(&format!("/dav/calendars/{ROOM}/default/"))
        .await?
    {
        let event = delegate.get(&path).await?;
        uids.extend(
            event
                .lines()
                .filter_map(|it| it.strip_prefix("UID:"))
                .map(str::to_owned),
        );
    }
    uids.sort();
    Ok(uids)
}

pub(super) async fn exactly_one_wins(site: &Site) -> Result<()> {
    let rounds = std::env::var("POSTINO_ROOM_ROUNDS").map_or(Ok(ROUNDS), |it| it.parse())?;
    let cluster = &site.cluster;
    site.run(&["share", "add", ROOM, ALICE, "--rights", "read"])
        .await?;
    cluster.add("access", 2).await?;
    let users = [
        site.dav(ALICE),
        Dav::new(cluster.address("access-2", "web")?, BOB, PASSWORD),
    ];
    let shard = u32::try_from(listed(cluster, ROOM, "shard").await?)?;
    let before = message_counts(cluster).await?;

    let size = (rounds / 3).clamp(1, BATCH);
    for (batch, start) in (0..rounds).step_by(size).enumerate() {
        let (victim, end) = (
            victim(cluster, batch, shard).await?,
            rounds.min(start + size),
        );
        let middle = start.midpoint(end);
        book(&users, start..middle).await?;
        let restart = async {
            cluster.kill(&victim).await?;
            cluster.start(&victim).await
        };
        tokio::try_join!(book(&users, middle..end), restart)?;
    }

    let mut winners = Vec::new();
    for round in 0..rounds {
        let (first, second) =
            tokio::try_join!(is_accepted(&users[0], round), is_accepted(&users[1], round))?;
        assert_ne!(first, second, "round {round}");
        winners.push(uid(&users[usize::from(second)], round));
    }
    winners.sort();
    assert_eq!(bookings(&users[0]).await?, winners);
    // Every booking has its answer, so these totals leave no message repeated.
    let after = message_counts(cluster).await?;
    let gained = after
        .iter()
        .zip(before)
        .map(|(after, before)| after - before);
    assert_eq!(
        Vec::from_iter(gained),
        [1, 1, 2].map(|it| it * rounds as u64)
    );
    Ok(())
}
