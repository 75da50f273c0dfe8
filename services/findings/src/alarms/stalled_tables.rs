//! Alarms on leader-follower tables that take no writes, although their home runs.
//!
//! Either the home cannot finish its takeover, or the followers that it needs are far behind.

use std::collections::BTreeMap;
use std::time::Duration;

use tombolo_bodies::region::{RegionBody, TakeoverBody};
use tombolo_bodies::tables::{StrategyBody, TableBody};

use super::homes::{is_fit, names};
use super::links::LAG_REPORTED_MS;
use crate::cause::AlarmSubject;
use crate::check::Check;
use crate::finding::Finding;
use crate::format;
use crate::remedy::Remedy;
use crate::status::ClusterStatus;

/// A takeover that waits for no backlog has ended by then.
const TAKEOVER_REPORTED_MS: u64 = 5_000;

pub(super) fn alarms(status: &ClusterStatus, tables: &[TableBody]) -> Vec<Finding> {
    let stalled = stalled_takeovers(status);
    let mut taken_over = BTreeMap::<_, Vec<_>>::new();
    let mut unconfirmed = BTreeMap::<_, Vec<_>>::new();
    for table in tables {
        // A lost home has an alarm of its own.
        if let Some(takeover) = stalled.get(table.name.as_str()) {
            if !status.is_lost(&takeover.home) {
                let homes = (takeover.home.as_str(), takeover.former.as_deref());
                taken_over.entry(homes).or_default().push(table);
            }
        } else if let Some(home) = table.home().filter(|home| !status.is_lost(home))
            && let Some(late) = awaited_followers(status, table, home)
        {
            unconfirmed.entry((home, late)).or_default().push(table);
        }
    }
    let takeovers = taken_over
        .iter()
        .map(|((home, former), tables)| of_takeover(status, home, *former, tables));
    let followers =
        unconfirmed.iter().map(|((home, late), tables)| of_late_followers(home, late, tables));
    takeovers.chain(followers).collect()
}

/// Returns the takeovers that have lasted too long, by their tables. The asked region may be too far behind to know them.
fn stalled_takeovers(status: &ClusterStatus) -> BTreeMap<&str, &TakeoverBody> {
    let mut stalled = BTreeMap::new();
    for (_, region) in status.current() {
        for takeover in region.takeovers.iter().flatten() {
            if takeover.lasted_ms >= TAKEOVER_REPORTED_MS
                && !status.current().any(|(_, other)| has_seen_end(other, takeover))
            {
                stalled.entry(takeover.table.as_str()).or_insert(takeover);
            }
        }
    }
    stalled
}

/// Returns true if `region` knows that `takeover` has ended or was replaced. A region that lags still reports it.
fn has_seen_end(region: &RegionBody, takeover: &TakeoverBody) -> bool {
    let has_seen_start = takeover.change.rsplit_once(':').is_some_and(|(replica, seq)| {
        let applied = region.version_vector.get(replica);
        applied.zip(seq.parse::<u64>().ok()).is_some_and(|(applied, seq)| *applied >= seq)
    });
    let is_same = |it: &TakeoverBody| it.change == takeover.change;
    has_seen_start && region.takeovers.as_ref().is_some_and(|all| !all.iter().any(is_same))
}

fn of_takeover(
    status: &ClusterStatus,
    home: &str,
    former: Option<&str>,
    tables: &[&TableBody],
) -> Finding {
    let fit = status.current().filter(|(it, region)| status.reaches(&it.name) && is_fit(region));
    let fit: Vec<_> = fit.map(|(report, _)| report.name.as_str()).collect();
    let (step, to, kind) = if let Some(former) = former.filter(|it| *it != home && fit.contains(it))
    {
        (format!("move the tables back to {former}, which has all their writes"), former, "planned")
    } else {
        let to = fit.iter().copied().min_by_key(|region| lag_ms(status, region)).unwrap_or(home);
        (format!("let {to} serve with the regions that answer"), to, "forced")
    };
    // The home may serve other tables, so no command moves all of its tables.
    let remedies = tables.iter().map(|table| Remedy::end_takeover(status, table, to, kind));
    Finding {
        id: format!("takeover-{home}-{}", former.unwrap_or_default()),
        fault: AlarmSubject::Awaited(former.into_iter().chain([home]).map(String::from).collect()),
        title: format!("{home} cannot finish taking tables over"),
        remedies: remedies.collect(),
        failing: tables.iter().map(|table| table.name.clone()).collect(),
        ..Finding::error(
            Check::Tables,
            format!(
                "writes to {} fail, because the home {home} is still taking over",
                names(tables)
            ),
            format!(
                "It waits for regions that are down or behind. Start those, and watch their backlog in \
                 `tombolo links`. If you cannot wait, {step}."
            ),
        )
    }
}

/// Returns the longest time by which `region` is behind a connected peer.
fn lag_ms(status: &ClusterStatus, region: &str) -> u64 {
    let links = status.links().filter(|(from, link)| *from == region && link.is_connected());
    links.map(|(_, link)| link.inbound_lag_ms).max().unwrap_or(0)
}

/// Returns the followers that are far behind `home`, if writes to `table` need one of them.
fn awaited_followers<'a>(
    status: &'a ClusterStatus,
    table: &TableBody,
    home: &str,
) -> Option<Vec<&'a str>> {
    let StrategyBody::LeaderFollower { acks, followers, .. } = &table.strategy else { return None };
    let members = status.reports.iter().map(|report| report.name.as_str());
    let all: Vec<_> = members
        .filter(|name| *name != home && !table.deposed.iter().any(|it| it == name))
        .collect();
    let needed = if acks == "sync" { all.len() } else { followers.unwrap_or(0).min(all.len()) };
    let is_late = |name: &&str| {
        let link = status.link(name, home);
        link.is_some_and(|link| link.is_connected() && link.inbound_lag_ms >= LAG_REPORTED_MS)
    };
    let (late, prompt): (Vec<_>, Vec<_>) =
        all.into_iter().filter(|name| !status.is_lost(name)).partition(is_late);
    (prompt.len() < needed && !late.is_empty()).then_some(late)
}

fn of_late_followers(home: &str, late: &[&str], tables: &[&TableBody]) -> Finding {
    let followers = format::list(late);
    let lag = format::period(Duration::from_millis(LAG_REPORTED_MS));
    Finding {
        id: format!("late-followers-{home}-{}", late.join("_")),
        fault: AlarmSubject::Awaited(late.iter().copied().map(String::from).collect()),
        title: "Tables wait for followers that are behind".into(),
        failing: tables.iter().map(|table| table.name.clone()).collect(),
        ..Finding::error(
            Check::Tables,
            format!(
                "writes to {} fail, because they wait for {followers}, at least {lag} behind the home {home}",
                names(tables)
            ),
            "Start the followers that are down, and stop bulk loads. Writes resume once enough followers have \
             caught up; see docs/alerts/replication-lag.md.",
        )
    }
}
