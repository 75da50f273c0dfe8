//! The alarm on a Redis database whose queues or locks several regions use, though it has no home.

use std::collections::BTreeMap;

use tombolo_bodies::region::RedisContestBody;

use crate::check::Check;
use crate::finding::Finding;
use crate::format;
use crate::remedy::{Remedy, RemedyAction};
use crate::status::ClusterStatus;

pub(super) fn alarms(status: &ClusterStatus) -> Vec<Finding> {
    let mut by_table = BTreeMap::new();
    for contest in status.current().flat_map(|(_, region)| &region.redis_contests) {
        by_table.entry(&contest.table).or_insert(contest);
    }
    by_table.into_values().map(|contest| of_contest(status, contest)).collect()
}

fn of_contest(status: &ClusterStatus, contest: &RedisContestBody) -> Finding {
    let RedisContestBody { table, key, is_lock, regions } = contest;
    let action = if *is_lock { "lock" } else { "pop from" };
    let key = key
        .as_ref()
        .map_or_else(|| "one key".to_owned(), |key| format!("key {}", format::key(key)));
    let problem = format!(
        "{} {action} {key} in {table}, which has no home, so a job can run twice or a lock have two holders",
        format::list(regions)
    );
    let command = status
        .command(&["tables", "alter"])
        .arg(table)
        .option("--home", regions.first().unwrap_or(&status.own))
        .option("--acks", "semi_sync")
        .option("--consistency", "strong");
    Finding {
        id: format!("home-needed-{table}"),
        title: format!("Regions share a queue or a lock in {table}, which has no home"),
        effect: "Each region decides pops and locks by itself.".into(),
        remedies: vec![Remedy::new(
            RemedyAction::Alter { table: table.clone() },
            format!("Give {table} a home"),
            "Each write then waits for a second region, and commands in other regions travel to the home.",
            command,
        )],
        ..Finding::warning(
            Check::Redis,
            problem,
            "If that is harmless, add the key to redis.contests_ignored. Otherwise give the database a home near \
             its workers.",
        )
    }
}
