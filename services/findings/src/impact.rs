//! The effects of a broken link on this region's clients, by the strategy of each table.
//!
//! Changes, their acknowledgements and forwarded requests are relayed around a cut. Quorum
//! probes need a direct link (`docs/concepts/replication.md`).

use std::collections::{BTreeMap, BTreeSet};

use tombolo_bodies::links::LinkBody;
use tombolo_bodies::tables::{StrategyBody, TableBody};

use crate::figures::LinkFigures;
use crate::format;
use crate::status::ClusterStatus;

/// The severity of an effect, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ImpactLevel {
    /// Some requests fail.
    Failing,
    /// Requests work, but see older data.
    Degraded,
    /// Nothing changes but the latency.
    Working,
}

/// One effect, and the tables that it concerns.
#[derive(Debug)]
pub struct TableImpact {
    /// How bad it is.
    pub level: ImpactLevel,
    /// The tables. One of another space is `SPACE/TABLE`.
    pub(crate) names: Vec<String>,
    /// The effect in words.
    pub text: String,
}

/// The regions that this one can still work with.
struct Reachability<'a> {
    peer: &'a str,
    /// The age of the latest writes of `peer` that are visible here.
    lag: String,
    members: Vec<&'a str>,
    /// The regions with a direct link, and this one.
    direct: Vec<&'a str>,
    /// The regions that get changes and requests only through a third one.
    relayed: Vec<&'a str>,
    /// True if a majority of the voters outlasts the loss of one.
    can_fail_over: bool,
}

impl ImpactLevel {
    /// The level's word.
    pub fn label(self) -> &'static str {
        match self {
            Self::Failing => "failing",
            Self::Degraded => "degraded",
            Self::Working => "working",
        }
    }
}

impl TableImpact {
    /// Returns the first few tables.
    pub fn tables(&self) -> String {
        format::abridge(&self.names.iter().map(String::as_str).collect::<Vec<_>>())
    }
}

/// The effects of `link`, which is not up, worst first. Tables with equal effects share one.
///
/// A table that fails for lack of another region is left to the alarm of that region.
pub(crate) fn effects(
    status: &ClusterStatus,
    link: &LinkBody,
    tables: &[TableBody],
) -> Vec<TableImpact> {
    let members: Vec<_> = status.reports.iter().map(|report| report.name.as_str()).collect();
    let (direct, mut relayed): (Vec<_>, Vec<_>) =
        members.iter().copied().partition(|name| status.reaches(name));
    relayed.retain(|name| {
        let links = status.other_links_to(name);
        links.iter().any(|(relay, link)| direct.contains(relay) && link.is_connected())
    });
    let reach = Reachability {
        peer: &link.peer,
        lag: link.lag(),
        members,
        direct,
        relayed,
        can_fail_over: can_fail_over(status),
    };
    let mut groups = BTreeMap::<_, Vec<&str>>::new();
    for table in tables {
        let (level, text) = reach.effect(&table.strategy, &table.deposed);
        let lacks_other_home =
            table.home().is_some_and(|home| home != reach.peer && !reach.is_holder(home));
        if level != ImpactLevel::Failing || !(lacks_other_home || reach.is_only_lagging()) {
            groups.entry((level, text)).or_default().push(&table.name);
        }
    }
    groups
        .into_iter()
        .map(|((level, text), names)| TableImpact {
            level,
            names: names.into_iter().map(String::from).collect(),
            text,
        })
        .collect()
}

fn can_fail_over(status: &ClusterStatus) -> bool {
    status.agreement().is_none_or(|agreement| agreement.voters.len() >= 3)
}

/// The tables in which some requests fail.
pub(crate) fn failing(effects: &[TableImpact]) -> BTreeSet<String> {
    let failing = effects.iter().filter(|effect| effect.level == ImpactLevel::Failing);
    failing.flat_map(|effect| effect.names.clone()).collect()
}

impl Reachability<'_> {
    fn effect(&self, strategy: &StrategyBody, deposed: &[String]) -> (ImpactLevel, String) {
        match strategy {
            StrategyBody::MultiLeader => (ImpactLevel::Degraded, self.multi_leader()),
            StrategyBody::LeaderFollower { home, failover_after_ms, .. }
                if !self.is_holder(home) =>
            {
                (ImpactLevel::Failing, self.lost_home(home, *failover_after_ms))
            }
            StrategyBody::LeaderFollower { home, acks, followers, .. } => {
                let all = self.members.len().saturating_sub(1 + deposed.len());
                let needed = if acks == "sync" { all } else { followers.unwrap_or(0).min(all) };
                self.reachable_home(home, needed)
            }
            &StrategyBody::Quorum { n, w, r, ordered, .. } => {
                let read_first = if ordered && w + r > n { n.saturating_sub(w) + 1 } else { 1 };
                self.quorum(w, r, read_first)
            }
            StrategyBody::Unknown(_) => (
                ImpactLevel::Degraded,
                "The effect on a strategy of a later release is unknown.".into(),
            ),
        }
    }

    /// The number of regions that can acknowledge a write.
    fn holders(&self) -> usize {
        self.direct.len() + self.relayed.len()
    }

    fn is_holder(&self, region: &str) -> bool {
        self.direct.contains(&region) || self.relayed.contains(&region)
    }

    /// Returns the list of the regions that no change reaches.
    fn absent(&self) -> String {
        let absent = self.members.iter().copied().filter(|name| !self.is_holder(name));
        format::list(&absent.collect::<Vec<_>>())
    }

    fn is_only_lagging(&self) -> bool {
        self.direct.contains(&self.peer)
    }

    fn multi_leader(&self) -> String {
        let peer = self.peer;
        if self.is_only_lagging() || self.relayed.contains(&peer) {
            format!("Reads and writes work. Writes made in {peer} appear here later than usual.")
        } else {
            format!("Reads and writes work, but may lack the last {} from {peer}.", self.lag)
        }
    }

    fn lost_home(&self, home: &str, failover_after_ms: Option<u64>) -> String {
        let outlook = match failover_after_ms {
            Some(_) if self.can_fail_over => " It moves by itself if enough regions are left.",
            Some(_) => " It does not move by itself, because that needs three voters.",
            None => "",
        };
        format!("No writes or strong reads, as the home is {home}.{outlook}")
    }

    fn reachable_home(&self, home: &str, followers: usize) -> (ImpactLevel, String) {
        if followers >= self.holders() {
            (ImpactLevel::Failing, format!("Writes wait for {}, and time out.", self.absent()))
        } else if self.relayed.contains(&home) {
            let text = format!(
                "Writes and strong reads reach the home {home} through another region, and take longer."
            );
            (ImpactLevel::Degraded, text)
        } else if home == self.peer {
            (
                ImpactLevel::Degraded,
                format!("Reads here lag behind the home {home}, except strong reads."),
            )
        } else {
            (ImpactLevel::Working, format!("Writes continue through the home {home}."))
        }
    }

    /// `read_first` is the number of regions that a write reads before it writes.
    fn quorum(&self, w: usize, r: usize, read_first: usize) -> (ImpactLevel, String) {
        let direct = self.direct.len();
        let members = self.members.len();
        let failing = match (r > direct, w > self.holders() || read_first > direct) {
            (true, true) => "Quorum reads and writes fail",
            (true, false) => "Quorum reads fail",
            (false, true) => "Writes fail",
            (false, false) => {
                return (
                    ImpactLevel::Working,
                    "Quorums are still met, though perhaps more slowly.".into(),
                );
            }
        };
        let text = format!("{failing} here with {direct} of {members} regions (W = {w}, R = {r}).");
        (ImpactLevel::Failing, text)
    }
}

/// The tables that a pause would stop, judged from both ends of the link.
#[derive(Debug)]
pub struct PauseImpact<'a> {
    /// Each region in which tables would stop, with those tables.
    pub stopped: Vec<(&'a str, Vec<&'a str>)>,
    /// True if a third region connects the two ends.
    pub is_relayed: bool,
}

impl<'a> PauseImpact<'a> {
    /// Judges a pause of the link between two regions.
    pub fn new(status: &ClusterStatus, [at, peer]: [&'a str; 2], tables: &'a [TableBody]) -> Self {
        let now = |one: &str, other: &str| {
            status.link(one, other).or(status.link(other, one)).is_some_and(LinkBody::is_connected)
        };
        let paused = |one: &str, other: &str| {
            now(one, other) && ![(at, peer), (peer, at)].contains(&(one, other))
        };
        let stopped = [(at, peer), (peer, at)].into_iter().filter_map(|(end, other)| {
            let before = reach(status, end, other, now);
            let after = reach(status, end, other, paused);
            let names = tables.iter().filter(|it| fails(&after, it) && !fails(&before, it));
            let names: Vec<_> = names.map(|table| table.name.as_str()).collect();
            (!names.is_empty()).then_some((end, names))
        });
        Self {
            stopped: stopped.collect(),
            is_relayed: reach(status, at, peer, paused).relayed.contains(&peer),
        }
    }
}

fn fails(reach: &Reachability<'_>, table: &TableBody) -> bool {
    reach.effect(&table.strategy, &table.deposed).0 == ImpactLevel::Failing
}

fn reach<'a>(
    status: &'a ClusterStatus,
    from: &str,
    peer: &'a str,
    connects: impl Fn(&str, &str) -> bool,
) -> Reachability<'a> {
    let members: Vec<_> = status.reports.iter().map(|report| report.name.as_str()).collect();
    let (direct, mut relayed): (Vec<_>, Vec<_>) =
        members.iter().copied().partition(|name| *name == from || connects(from, name));
    relayed.retain(|name| direct.iter().any(|relay| connects(relay, name)));
    Reachability {
        peer,
        lag: String::new(),
        members,
        direct,
        relayed,
        can_fail_over: can_fail_over(status),
    }
}

#[cfg(test)]
mod tests {
    use super::ImpactLevel::{Degraded, Failing, Working};
    use super::*;

    fn home(home: &str, acks: &str, followers: Option<usize>) -> StrategyBody {
        let home = home.to_owned();
        let acks = acks.to_owned();
        StrategyBody::LeaderFollower { home, acks, followers, failover_after_ms: None, group: None }
    }

    #[test]
    fn the_effect_follows_the_strategy_and_the_regions_left() {
        let reach = |direct, relayed| Reachability {
            peer: "c",
            lag: String::new(),
            members: vec!["a", "b", "c"],
            direct,
            relayed,
            can_fail_over: true,
        };
        let lagging = reach(vec!["a", "b", "c"], vec![]);
        let cut = reach(vec!["a", "b"], vec!["c"]);
        let dead = reach(vec!["a", "b"], vec![]);
        let alone = reach(vec!["a"], vec![]);
        let quorum = |w, r, ordered| StrategyBody::Quorum { n: 3, w, r, ordered, preset: None };
        let cases = [
            (StrategyBody::MultiLeader, [Degraded; 4]),
            (home("c", "async", None), [Degraded, Degraded, Failing, Failing]),
            (home("a", "async", None), [Working; 4]),
            (home("a", "semi_sync", Some(1)), [Working, Working, Working, Failing]),
            (home("a", "sync", None), [Working, Working, Failing, Failing]),
            (quorum(2, 2, true), [Working, Working, Working, Failing]),
            (quorum(3, 1, true), [Working, Working, Failing, Failing]),
            (quorum(1, 3, true), [Working, Failing, Failing, Failing]),
            (quorum(1, 1, true), [Working; 4]),
        ];
        for (strategy, levels) in cases {
            let found = [&lagging, &cut, &dead, &alone].map(|it| it.effect(&strategy, &[]).0);
            assert_eq!(found, levels, "{strategy:?}");
        }
        assert!(
            dead.effect(&quorum(1, 3, true), &[]).1.starts_with("Quorum reads and writes fail")
        );
        assert!(dead.effect(&quorum(1, 3, false), &[]).1.starts_with("Quorum reads fail"));
        assert_eq!(dead.effect(&home("a", "sync", None), &["c".into()]).0, Working, "deposed");
    }
}
