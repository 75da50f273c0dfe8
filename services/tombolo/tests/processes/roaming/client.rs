//! A roaming client moves between regions and records its operations.

use std::sync::Arc;

use tombolo_simulation::Random;
use tombolo_simulation::history::{RecordedOutcome, RecordedRequest};

use crate::support::{CallOptions, LocalCluster, NAMES, Recorder, RecordingClient, SessionTokens};

/// The items that everybody reads and writes.
const KEYS: [&str; 8] = ["k0", "k1", "k2", "k3", "k4", "k5", "k6", "k7"];

#[derive(Debug)]
pub(crate) struct RoamingClient {
    nth: usize,
    region: &'static str,
    written: u64,
    caller: RecordingClient,
}

impl RoamingClient {
    pub(crate) fn new(
        cluster: &LocalCluster,
        nth: usize,
        tokens: SessionTokens,
        recorder: &Arc<Recorder>,
    ) -> Self {
        let region = NAMES[nth % NAMES.len()];
        Self {
            nth,
            region,
            written: 0,
            caller: RecordingClient::new(cluster, nth, tokens, recorder),
        }
    }

    /// Runs a random read or write, possibly in another region. Changes region after a failure.
    pub(crate) fn step(&mut self, random: &mut Random) {
        let mut pick =
            |from: &[&'static str]| from[usize::try_from(random.below(from.len() as u64)).unwrap()];
        let (elsewhere, key) = (pick(&NAMES), pick(&KEYS));
        if random.one_in(2) {
            self.region = elsewhere;
        }
        let is_done = match random.below(5) {
            0 | 1 => self.write(self.region, key),
            _ => self.read(self.region, key),
        };
        if !is_done {
            let at = NAMES.iter().position(|name| *name == self.region).unwrap();
            let by = usize::try_from(1 + random.below(2)).unwrap();
            self.region = NAMES[(at + by) % NAMES.len()];
        }
    }

    pub(crate) fn read_all(&mut self, region: &'static str) {
        for key in KEYS {
            self.read(region, key);
        }
    }

    /// Reads an item. Returns true on success.
    pub(crate) fn read(&mut self, region: &'static str, key: &str) -> bool {
        self.request(region, key, RecordedRequest::Read)
    }

    /// Writes an item. Returns true on success.
    pub(crate) fn write(&mut self, region: &'static str, key: &str) -> bool {
        self.written += 1;
        let value = format!("\"{}-{}\"", self.nth, self.written);
        self.request(region, key, RecordedRequest::Put(value))
    }

    fn request(&mut self, region: &'static str, key: &str, request: RecordedRequest) -> bool {
        let outcome = self.caller.send(region, ("notes", key), request, CallOptions::default());
        match outcome {
            RecordedOutcome::Refused(code) => {
                assert!(["stale_replica", "overloaded"].contains(&&*code), "{region}: {code}");
                false
            }
            outcome => matches!(outcome, RecordedOutcome::Done(_)),
        }
    }
}
