//! The short form of an alarm: one line for each effect on tables, with its remedies beside it.
//!
//! An outage of one region can stop some tables and slow others, and each needs another step. `tombolo status`
//! and the console's Overview both show this form.

use std::collections::BTreeMap;
use std::iter;

use crate::cause::AlarmSubject;
use crate::finding::Finding;
use crate::format;
use crate::impact::ImpactLevel;
use crate::remedy::Remedy;

/// More degraded tables than this are counted, and not named.
const DEGRADED_NAMED: usize = 3;

/// The parts of an alarm that follow its title and its advice.
#[derive(Debug)]
pub struct AlarmSummary<'a> {
    /// The remedies that follow the alarm's own advice.
    pub remedies: Vec<&'a Remedy>,
    /// The effects on tables, worst first. Each table appears once.
    pub tables: Vec<TableLine<'a>>,
    /// The consequences that have a remedy of their own, such as a lost majority.
    pub steps: Vec<Step<'a>>,
    /// The titles of the consequences that have no remedy.
    pub notes: Vec<&'a str>,
}

/// The tables that share one effect.
#[derive(Debug)]
pub struct TableLine<'a> {
    /// The severity of the effect.
    pub level: ImpactLevel,
    /// The tables' names, or their number. A table of another space is `SPACE/TABLE`.
    pub tables: String,
    /// The effect, in sentences. It is empty for working tables.
    pub text: &'a str,
    /// The steps that let these tables write again, if the fault lasts.
    pub remedies: Vec<&'a Remedy>,
}

/// A consequence, with its remedies that stand beside no table.
#[derive(Debug)]
pub struct Step<'a> {
    /// The consequence.
    pub finding: &'a Finding,
    /// Its remedies.
    pub remedies: Vec<&'a Remedy>,
}

/// An effect on one table.
type Effect<'a> = (ImpactLevel, &'a str);

impl<'a> AlarmSummary<'a> {
    /// Summarizes an alarm that [`by_cause`](crate::by_cause) has returned.
    pub fn new(alarm: &'a Finding) -> Self {
        let worst = worst_effects(alarm);
        let mut by_effect = BTreeMap::<Effect<'a>, Vec<&str>>::new();
        for (table, effect) in &worst {
            by_effect.entry(*effect).or_default().push(table);
        }
        let effect_of = |remedy: &Remedy| {
            remedy.tables.iter().filter_map(|table| worst.get(table.as_str()).copied()).min()
        };
        let line = |(effect, names): (Effect<'a>, Vec<&str>)| {
            let remedies = alarm.with_consequences().flat_map(|finding| &finding.remedies);
            TableLine {
                level: effect.0,
                tables: subject(effect.0, &names),
                text: effect.1,
                remedies: remedies.filter(|remedy| effect_of(remedy) == Some(effect)).collect(),
            }
        };
        let beside_no_table = |finding: &'a Finding| -> Vec<&'a Remedy> {
            finding.remedies.iter().filter(|remedy| effect_of(remedy).is_none()).collect()
        };
        let steps = alarm.consequences.iter();
        let steps = steps.map(|finding| Step { finding, remedies: beside_no_table(finding) });
        // The title of an isolated region says already that it reaches no peer.
        let is_news = |finding: &&Finding| !matches!(finding.fault, AlarmSubject::Lost(_));
        let notes = alarm.consequences.iter().filter(is_news);
        let notes = notes.filter(|finding| finding.remedies.is_empty());
        Self {
            remedies: beside_no_table(alarm),
            tables: by_effect.into_iter().map(line).collect(),
            steps: steps.filter(|step| !step.remedies.is_empty()).collect(),
            notes: notes.map(|finding| finding.title.as_str()).collect(),
        }
    }
}

/// Returns the worst effect on each table, among the alarm and its consequences.
fn worst_effects(alarm: &Finding) -> BTreeMap<&str, Effect<'_>> {
    let mut worst = BTreeMap::<&str, Effect<'_>>::new();
    for finding in alarm.with_consequences() {
        let listed = finding.effects.iter().flat_map(|impact| {
            let text = if impact.level == ImpactLevel::Working { "" } else { &impact.text };
            impact.names.iter().map(move |table| (table, (impact.level, text)))
        });
        // A fault of a whole region has one effect on all the tables that it stops.
        let stopped = finding.failing.iter().filter(|_| finding.effects.is_empty());
        let stopped = stopped.map(|table| (table, (ImpactLevel::Failing, finding.effect.as_str())));
        for (table, effect) in listed.chain(stopped) {
            let known = worst.entry(table).or_insert(effect);
            if effect.0 < known.0 {
                *known = effect;
            }
        }
    }
    worst
}

fn subject(level: ImpactLevel, names: &[&str]) -> String {
    if level == ImpactLevel::Degraded && names.len() > DEGRADED_NAMED {
        format::counted(names.len() as u64, "table")
    } else {
        format::abridge(names)
    }
}

impl Finding {
    /// Returns this finding, and then its consequences.
    pub fn with_consequences(&self) -> impl Iterator<Item = &Self> {
        iter::once(self).chain(&self.consequences)
    }
}
