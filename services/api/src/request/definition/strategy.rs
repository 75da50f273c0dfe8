//! This module parses a table's strategy, and serializes it with its defaults filled in.

use core::ops::RangeInclusive;

use serde_json::{Map, Value};
use tombolo_bodies::tables::StrategyBody;
use tombolo_causality::RegionId;
use tombolo_replication::access::{Denial, Grants, Scope};
use tombolo_replication::{
    Acks, LeaderFollower, Preset, Quorum, SemiSync, Strategy, TableGroupName,
};

use super::{bad, mode_of, text_of};
use crate::problem::{Problem, excerpt};
use crate::request::context::ApiContext;

/// The allowed `failover_after_ms`. A shorter silence is only a few late heartbeats.
const FAILOVER_AFTER_MS: RangeInclusive<u64> = 250..=86_400_000;

/// Describes the effective strategy in a cluster of `members`.
pub(crate) fn strategy_body(strategy: Strategy, members: usize) -> StrategyBody {
    match strategy {
        Strategy::MultiLeader => StrategyBody::MultiLeader,
        Strategy::LeaderFollower(LeaderFollower { home, acks, failover_after_ms, group }) => {
            StrategyBody::LeaderFollower {
                home: home.to_string(),
                acks: acks.policy().name().to_owned(),
                followers: followers_of(acks),
                failover_after_ms,
                group: group.map(|group| group.to_string()),
            }
        }
        Strategy::Quorum(quorum) => {
            let Quorum { n, w, r, is_ordered, preset, .. } = quorum.among(members);
            StrategyBody::Quorum {
                n,
                w,
                r,
                ordered: is_ordered,
                preset: preset.map(|preset| preset.name().to_owned()),
            }
        }
    }
}

/// Parses a strategy whose words are checked. Omitted members keep their values from `present`.
pub(crate) fn parse(
    requested: &Map<String, Value>,
    current: Strategy,
    cluster: &[RegionId],
) -> Result<Strategy, Problem> {
    Ok(match mode_of(requested)? {
        "leader_follower" => Strategy::LeaderFollower(leader_follower(
            requested,
            current.leader_follower(),
            cluster,
        )?),
        "quorum" => Strategy::Quorum(quorum(requested, current, cluster.len())?),
        _ => Strategy::MultiLeader,
    })
}

fn leader_follower(
    requested: &Map<String, Value>,
    current: Option<LeaderFollower>,
    cluster: &[RegionId],
) -> Result<LeaderFollower, Problem> {
    let home = text_of(requested, "home")?.map(|name| member(name, cluster)).transpose()?;
    let home =
        home.or(current.map(|it| it.home)).ok_or_else(|| bad("`strategy.home` is missing"))?;
    let before = current.map_or(Acks::Async, |it| it.acks);
    let implied =
        if requested.contains_key("followers") { "semi_sync" } else { before.policy().name() };
    number(requested, "followers", 0..=usize::MAX)?;
    let acks = match text_of(requested, "acks")?.unwrap_or(implied) {
        "async" => Acks::Async,
        "sync" => Acks::Sync,
        _ if cluster.len() == 1 => {
            return Err(unfit("`semi_sync` needs at least two regions".to_owned()));
        }
        _ => {
            let followers = number(requested, "followers", 1..=cluster.len() - 1)?;
            Acks::SemiSync(SemiSync { followers: followers.or(followers_of(before)).unwrap_or(1) })
        }
    };
    let survives = acks.policy().survives_failover();
    let failover_after_ms = match (requested.get("failover_after_ms"), current) {
        (Some(Value::Null), _) => None,
        (Some(_), _) => number(requested, "failover_after_ms", FAILOVER_AFTER_MS)?,
        (None, Some(current)) if before.policy().survives_failover() == survives => {
            current.failover_after_ms
        }
        (None, _) => survives.then_some(LeaderFollower::FAILOVER_AFTER_MS_DEFAULT),
    };
    let group = match requested.get("group") {
        None => current.and_then(|it| it.group),
        Some(Value::Null) => None,
        Some(name) => Some(name.as_str().and_then(TableGroupName::new).ok_or_else(|| {
            bad("`strategy.group` must be null, or 1 to 63 characters of a-z, 0-9, _ and -, starting \
                 with a letter")
        })?),
    };
    Ok(LeaderFollower { home, acks, failover_after_ms, group })
}

fn quorum(requested: &Map<String, Value>, current: Strategy, n: usize) -> Result<Quorum, Problem> {
    if number(requested, "n", 0..=usize::MAX)?.is_some_and(|requested| requested != n) {
        return Err(unfit(format!("`n` must be {n}, the number of regions that hold the table")));
    }
    let word = text_of(requested, "preset")?;
    let base = match (Preset::ALL.into_iter().find(|it| Some(it.name()) == word), current) {
        (None, Strategy::Quorum(current)) => current.among(n),
        (preset, _) => Quorum::preset(preset.unwrap_or(Preset::Balanced), n),
    };
    let is_fixed = word.is_none() && ["w", "r"].iter().any(|name| requested.contains_key(*name));
    let w = number(requested, "w", 1..=n)?.unwrap_or(base.w);
    let r = number(requested, "r", 1..=n)?.unwrap_or(base.r);
    if word.is_some() && (w, r) != (base.w, base.r) {
        return Err(unfit(format!(
            "the preset requires w={} and r={}; omit either the preset or the numbers",
            base.w, base.r
        )));
    }
    let is_ordered = requested.get("ordered").map_or(Some(base.is_ordered), Value::as_bool);
    Ok(Quorum {
        n,
        w,
        r,
        preset: base.preset.filter(|_| !is_fixed),
        is_ordered: is_ordered.ok_or_else(|| bad("`ordered` must be true or false"))?,
        is_changing: false,
    })
}

/// Checks that `grants` have `scope` for every table of the group that `strategy` names. A call on one changes all.
pub(crate) fn check_group(
    cx: &ApiContext,
    grants: &Grants,
    scope: Scope,
    strategy: Strategy,
) -> Result<(), Problem> {
    let view = cx.region.data().view();
    let group = strategy.leader_follower().and_then(|it| it.group);
    let mut tables = group.into_iter().flat_map(|group| view.catalog().tables_of(group));
    if tables.all(|table| grants.allows(scope, table.name.as_str(), "")) {
        return Ok(());
    }
    Err(Denial::Group.into())
}

/// Looks up a member of the cluster by name.
pub(crate) fn member(name: &str, cluster: &[RegionId]) -> Result<RegionId, Problem> {
    let found = cluster.iter().find(|region| region.as_str() == name).copied();
    found.ok_or_else(|| {
        let names: Vec<_> = cluster.iter().map(RegionId::as_str).collect();
        let detail = format!(
            "unknown home region {:?}; expected one of {}",
            excerpt(name),
            names.join(", ")
        );
        Problem::RegionsMismatch { detail }
    })
}

fn followers_of(acks: Acks) -> Option<usize> {
    if let Acks::SemiSync(SemiSync { followers }) = acks { Some(followers) } else { None }
}

fn number<T>(
    requested: &Map<String, Value>,
    name: &str,
    range: RangeInclusive<T>,
) -> Result<Option<T>, Problem>
where
    T: TryFrom<u64> + PartialOrd + core::fmt::Display,
{
    let Some(value) = requested.get(name) else { return Ok(None) };
    let value =
        value.as_u64().ok_or_else(|| bad(format!("`{name}` must be a non-negative integer")))?;
    let fitting = T::try_from(value).ok().filter(|value| range.contains(value));
    let outside =
        || unfit(format!("`{name}` must be between {} and {}", range.start(), range.end()));
    fitting.map(Some).ok_or_else(outside)
}

fn unfit(detail: String) -> Problem {
    Problem::StrategyMismatch { detail }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn parsed(requested: &Value, current: Strategy) -> Result<Strategy, &'static str> {
        let cluster = ["a", "b", "c"].map(|name| RegionId::new(name).unwrap());
        parse(requested.as_object().unwrap(), current, &cluster)
            .map_err(|problem| problem.entry().code)
    }

    #[test]
    fn a_change_keeps_omitted_members_and_round_trips() {
        let mode = "leader_follower";
        let mut current = Strategy::MultiLeader;
        for (requested, expected) in [
            (
                json!({"mode": mode, "home": "a"}),
                json!({"mode": mode, "home": "a", "acks": "async", "failover_after_ms": null}),
            ),
            (
                json!({"mode": mode, "acks": "sync"}),
                json!({"mode": mode, "home": "a", "acks": "sync", "failover_after_ms": 1500}),
            ),
            (
                json!({"mode": mode, "home": "b"}),
                json!({"mode": mode, "home": "b", "acks": "sync", "failover_after_ms": 1500}),
            ),
            (
                json!({"mode": "quorum"}),
                json!({"mode": "quorum", "n": 3, "w": 2, "r": 2, "ordered": true, "preset": "balanced"}),
            ),
            (
                json!({"mode": "quorum", "preset": "read_heavy"}),
                json!({"mode": "quorum", "n": 3, "w": 3, "r": 1, "ordered": true, "preset": "read_heavy"}),
            ),
            (
                json!({"mode": "quorum", "ordered": true}),
                json!({"mode": "quorum", "n": 3, "w": 3, "r": 1, "ordered": true, "preset": "read_heavy"}),
            ),
            (
                json!({"mode": "quorum", "w": 1}),
                json!({"mode": "quorum", "n": 3, "w": 1, "r": 1, "ordered": true}),
            ),
        ] {
            current = parsed(&requested, current).unwrap();
            assert_eq!(json!(strategy_body(current, 3)), expected);
            assert_eq!(parsed(&expected, Strategy::MultiLeader), Ok(current));
        }
    }

    #[test]
    fn each_bad_strategy_gets_its_code() {
        let mode = "leader_follower";
        for (requested, code) in [
            (json!({"mode": mode}), "bad_definition"),
            (json!({"mode": mode, "home": "mars"}), "regions_mismatch"),
            (json!({"mode": mode, "home": "a", "followers": 3}), "strategy_mismatch"),
            (json!({"mode": mode, "home": "a", "failover_after_ms": 0}), "strategy_mismatch"),
            (json!({"mode": "quorum", "n": 5}), "strategy_mismatch"),
            (json!({"mode": "quorum", "w": 0}), "strategy_mismatch"),
            (json!({"mode": "quorum", "r": "2"}), "bad_definition"),
            (json!({"mode": "quorum", "ordered": 1}), "bad_definition"),
            (json!({"mode": "quorum", "preset": "balanced", "w": 1}), "strategy_mismatch"),
        ] {
            assert_eq!(parsed(&requested, Strategy::MultiLeader), Err(code), "{requested}");
        }
    }
}
