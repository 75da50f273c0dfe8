//! Seventeen spaces see one dead region seventeen times. Their findings become one, which names them all.
//!
//! It keeps the commands of each space, and the tables that fail there.

use tombolo_bodies::spaces::DEFAULT_SPACE;

use crate::cause::AlarmSubject;
use crate::command::takes_space;
use crate::finding::Finding;
use crate::format;

/// Findings whose ids begin like this have one cause in all spaces, although their figures may differ.
const SHARED_IDS: [&str; 8] =
    ["certificate-", "clock-", "held-", "isolated-", "jwks-", "loss-", "setting-", "upgrade"];

/// The findings so far. Their words do not name their spaces yet.
pub(super) struct MergedFindings<'a> {
    /// The space that was asked. The tables of the others are named `SPACE/TABLE`.
    asked: &'a str,
    all: Vec<Finding>,
}

impl<'a> MergedFindings<'a> {
    pub(super) fn new(asked: &'a str) -> Self {
        Self { asked, all: Vec::new() }
    }

    /// Adds the findings of `space`, as the region `observer` sees it.
    pub(super) fn add(
        &mut self,
        space: &str,
        observer: &str,
        findings: impl IntoIterator<Item = Finding>,
    ) {
        let earlier = self.all.len();
        for mut finding in findings {
            finding.assign(space);
            if space != self.asked {
                finding.qualify_tables(space);
            }
            let mut known = self.all[..earlier].iter_mut();
            if let Some(known) = known.find(|known| known.covers(&finding, observer)) {
                known.join(space, finding);
                continue;
            }
            self.all.push(finding);
        }
    }

    pub(super) fn finish(self) -> Vec<Finding> {
        self.all.into_iter().map(Finding::worded).collect()
    }
}

impl Finding {
    /// Returns the finding with `space` in its words and its commands.
    #[must_use]
    pub fn in_space(mut self, space: &str) -> Self {
        self.assign(space);
        self.worded()
    }

    fn assign(&mut self, space: &str) {
        self.spaces = vec![space.to_owned()];
        for remedy in &mut self.remedies {
            remedy.command = remedy.command.clone().in_space(space);
        }
    }

    fn qualify_tables(&mut self, space: &str) {
        let qualified = |table: &String| format!("{space}/{table}");
        self.failing = self.failing.iter().map(qualified).collect();
        let affected = self.effects.iter_mut().flat_map(|effect| &mut effect.names);
        let mended = self.remedies.iter_mut().flat_map(|remedy| &mut remedy.tables);
        for table in affected.chain(mended) {
            *table = qualified(table);
        }
    }

    fn covers(&self, other: &Self, observer: &str) -> bool {
        let is_shared = SHARED_IDS.iter().any(|id| self.id.starts_with(id));
        if is_shared && self.id == other.id {
            return true;
        }
        if self.problem == other.problem && self.advice == other.advice {
            return true;
        }
        if let AlarmSubject::Paused { at, peer, .. } = &other.fault {
            let is_same = |known_at, known_peer| known_at == at && known_peer == peer;
            return matches!(&self.fault, AlarmSubject::Paused { at, peer, .. } if is_same(at, peer));
        }
        let ends = match (&other.fault, other.id.strip_prefix("witness-")) {
            (_, Some(witness)) => [observer, witness],
            (AlarmSubject::Lost(peer), _) => [observer, peer],
            (AlarmSubject::Cut([one, peer]), _) => [one.as_str(), peer],
            _ => return false,
        };
        let is_end = |region: &String| ends.contains(&region.as_str());
        match &self.fault {
            // The links of one space can fail alone, so only those of `default` stand for the network.
            AlarmSubject::Lost(region) => self.concerns(DEFAULT_SPACE) && ends[1] == region,
            AlarmSubject::Cut(cut) => self.concerns(DEFAULT_SPACE) && cut.iter().all(is_end),
            AlarmSubject::FailedCopy(region) => self.includes_spaces_of(other) && is_end(region),
            _ => false,
        }
    }

    fn join(&mut self, space: &str, mut other: Self) {
        if !self.concerns(space) {
            self.spaces.push(space.to_owned());
        }
        self.severity = self.severity.min(other.severity);
        self.remedies.append(&mut other.remedies);
        if !other.failing.is_empty() && self.problem != other.problem {
            let tables: Vec<_> = other.failing.iter().map(String::as_str).collect();
            let tables = format::abridge(&tables);
            self.problem = format!("{}; requests to {tables} fail", self.problem);
        }
        self.effects.append(&mut other.effects);
        self.failing.append(&mut other.failing);
        self.stops_all_tables |= other.stops_all_tables;
    }

    /// Names the spaces, unless the finding concerns only `default`.
    fn worded(mut self) -> Self {
        let (subject, option) = match &self.spaces[..] {
            [] => return self,
            [only] if only == DEFAULT_SPACE => return self,
            [only] => (format!("space {only}"), only.as_str()),
            several => (format!("spaces {}", format::list(several)), "NAME"),
        };
        self.problem = format!("{subject}: {}", self.problem);
        if !self.concerns(DEFAULT_SPACE) {
            self.id = format!("{}_{}", self.spaces[0], self.id);
            self.title = format!("{} ({subject})", self.title);
            self.advice = with_option(&self.advice, option);
        }
        self
    }
}

/// Adds `--space` to the commands that `advice` quotes in backticks.
fn with_option(advice: &str, space: &str) -> String {
    let completed = advice.split('`').map(|part| {
        let command = part.strip_prefix("tombolo ").and_then(|rest| rest.split(' ').next());
        if command.is_some_and(takes_space) {
            format!("{part} --space {space}")
        } else {
            part.to_owned()
        }
    });
    completed.collect::<Vec<_>>().join("`").replace("[spaces.NAME]", &format!("[spaces.{space}]"))
}
