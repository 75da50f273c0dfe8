//! Stores facts about an interface as lines of `SUBJECT… = FACT…`.
//!
//! Subjects and facts are single words. Subjects with the same facts share a line.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

#[derive(Debug, Default)]
pub(super) struct Facts(BTreeMap<String, BTreeSet<String>>);

impl Facts {
    pub(super) fn add(&mut self, subject: &str, fact: impl AsRef<str>) {
        self.0.entry(subject.to_owned()).or_default().insert(fact.as_ref().replace(' ', ""));
    }

    /// Returns the recorded facts that are missing here.
    pub(super) fn lost_from(&self, recorded: &str) -> Self {
        let mut lost = Self::default();
        for (subjects, facts) in recorded.lines().map(|line| line.split_once(" = ").unwrap()) {
            for subject in subjects.split(' ') {
                for fact in facts.split(' ') {
                    if !self.0.get(subject).is_some_and(|known| known.contains(fact)) {
                        lost.add(subject, fact);
                    }
                }
            }
        }
        lost
    }
}

impl fmt::Display for Facts {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut groups = BTreeMap::<Vec<&str>, Vec<&str>>::new();
        for (subject, facts) in &self.0 {
            groups.entry(facts.iter().map(String::as_str).collect()).or_default().push(subject);
        }
        let lines: BTreeSet<_> =
            groups.iter().map(|(facts, subjects)| (subjects.join(" "), facts.join(" "))).collect();
        lines.iter().try_for_each(|(subjects, facts)| writeln!(out, "{subjects} = {facts}"))
    }
}

#[test]
fn additions_pass_and_losses_are_named() {
    let mut facts = Facts::default();
    for (subject, fact) in [("get", "--url"), ("get", "--new"), ("put", "--url")] {
        facts.add(subject, fact);
    }
    assert_eq!(facts.lost_from("get put = --url").to_string(), "");
    let lost = facts.lost_from("get put = --old --url\nscan = --url");
    assert_eq!(lost.to_string(), "get put = --old\nscan = --url\n");
}
