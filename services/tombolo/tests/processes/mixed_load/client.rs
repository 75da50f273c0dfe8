//! A worker reads and writes at random in its region, without a session.

use tombolo_simulation::Random;
use tombolo_simulation::history::{RecordedOutcome, RecordedRequest};

use super::zipf::Zipf;
use crate::support::{CallOptions, RecordingClient};

/// The elements that each client adds and removes.
const ELEMENTS: u64 = 8;

#[derive(Debug)]
pub(super) struct MixedClient {
    nth: usize,
    region: &'static str,
    caller: RecordingClient,
    random: Random,
    zipf: Zipf,
    steps: u64,
}

impl MixedClient {
    pub(super) fn new(
        nth: usize,
        region: &'static str,
        caller: RecordingClient,
        random: Random,
        zipf: Zipf,
    ) -> Self {
        Self { nth, region, caller, random, zipf, steps: 0 }
    }

    pub(super) fn step(&mut self) {
        self.steps += 1;
        let key = self.zipf.draw(&mut self.random).to_owned();
        let (table, request) = self.draw();
        let outcome =
            self.caller.send(self.region, (table, &key), request.clone(), CallOptions::default());
        if let RecordedOutcome::Refused(code) = &outcome {
            let nothing_there = request == RecordedRequest::Delete && code == "no_such_item";
            assert!(code == "overloaded" || nothing_there, "{table} {key}: {outcome:?}");
        }
    }

    fn draw(&mut self) -> (&'static str, RecordedRequest) {
        let unique = format!("\"{}-{}\"", self.nth, self.steps);
        match self.random.below(100) {
            0..30 => {
                let tables = ["round_trips", "drafts", "best", "hits", "tags", "lit"];
                (tables[usize::try_from(self.random.below(6)).unwrap()], RecordedRequest::Read)
            }
            30..50 => ("round_trips", RecordedRequest::Put(unique)),
            50..57 => ("drafts", RecordedRequest::Put(unique)),
            57..60 => ("drafts", RecordedRequest::Delete),
            60..75 => {
                let by = i64::try_from(1 + self.random.below(1_000)).unwrap();
                ("hits", RecordedRequest::Increment(by))
            }
            75..87 => {
                let element = vec![format!("\"{}-{}\"", self.nth, self.random.below(ELEMENTS))];
                let is_added = self.random.below(3) > 0;
                let (added, removed) =
                    if is_added { (element, Vec::new()) } else { (Vec::new(), element) };
                ("tags", RecordedRequest::Elements { added, removed })
            }
            87..94 => ("lit", RecordedRequest::Switch(self.random.one_in(2))),
            _ => ("best", RecordedRequest::Put(self.random.below(1 << 50).to_string())),
        }
    }
}
