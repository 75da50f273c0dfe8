//! A client keeps a session, changes regions often, and retries whatever it does not see succeed.
//!
//! Its session then names writes that the next region lacks, so that region forwards the attempt. The client may retry
//! while an attempt still runs, and some retries come without the session, as from another process.

use core::iter::zip;
use core::time::Duration;

use tokio::time::{sleep, timeout};
use tombolo_causality::Session;
use tombolo_region::{Client, ClientContext};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::Guarantees;

use super::request::{EntryOutcome, KeyedRequest};
use crate::Random;
use crate::application::Application;
use crate::coverage::PathKind;
use crate::invariant::Violation;
use crate::network::RegionIndex;

/// The most attempts of a request before the world heals. An attempt at a region that is down does not count.
const ATTEMPTS_MAX: usize = 4;
/// The time that a region waits for the answers of other regions.
const TIMEOUT: Duration = Duration::from_millis(600);
/// A patient client waits longer than any timeout of a region.
const PATIENT_MS: u64 = 10_000;
/// The pause before a region that is down is asked again.
const DOWN_PAUSE: Duration = Duration::from_millis(200);

pub(super) struct RetryingClient<'a> {
    application: Application<'a>,
    region: RegionIndex,
    session: Session,
    random: Random,
}

/// The end of an attempt, as the client sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SendOutcome {
    /// All entries have succeeded.
    Done,
    /// Some entries were refused, and the others have succeeded.
    Refused,
    /// An entry may still take effect, or the answer did not arrive.
    Unknown,
    /// The region was down, or went down.
    Down,
}

impl<'a> RetryingClient<'a> {
    pub(super) fn new(application: Application<'a>, region: RegionIndex, seed: u64) -> Self {
        Self { application, region, session: Session::new(), random: Random::new(seed) }
    }

    /// Makes requests until the world heals, and then retries those with an unknown outcome. Returns them all.
    pub(super) async fn run(mut self) -> Result<Vec<KeyedRequest>, Violation> {
        let workload = self.application.0;
        let mut requests = Vec::new();
        let mut undecided = Vec::new();
        while !workload.is_healed() {
            if self.random.one_in(workload.plan.moves_one_in) {
                self.region = self.random.index(workload.plan.regions);
            }
            let mut request = KeyedRequest::choose(workload.next_number(), &mut self.random);
            match self.retry(&mut request).await {
                SendOutcome::Done | SendOutcome::Refused => requests.push(request),
                SendOutcome::Unknown | SendOutcome::Down => undecided.push((self.region, request)),
            }
            // A request that follows at once finds the other regions behind the session.
            let think_ms = self.random.pick([0, workload.plan.think_ms]);
            sleep(Duration::from_millis(1 + self.random.below(think_ms + 1))).await;
        }
        for (region, mut request) in undecided {
            self.region = region;
            while let SendOutcome::Unknown | SendOutcome::Down =
                self.attempt(&mut request, PATIENT_MS).await
            {
                workload.wait_to_retry(request.entries[0].table.name(), region).await?;
            }
            requests.push(request);
        }
        Ok(requests)
    }

    /// Sends `request` until it succeeds or has no attempts left. Half of the requests stay in their first region.
    async fn retry(&mut self, request: &mut KeyedRequest) -> SendOutcome {
        let workload = self.application.0;
        let is_roaming = self.random.one_in(2);
        let mut sent = 0;
        let mut was_interrupted = false;
        loop {
            let patience_ms = self.random.pick([20, 120, PATIENT_MS, PATIENT_MS]);
            let end = self.attempt(request, patience_ms).await;
            if end == SendOutcome::Down {
                was_interrupted |= sent > 0 && !is_roaming;
                sleep(DOWN_PAUSE).await;
            } else {
                sent += 1;
                if core::mem::take(&mut was_interrupted) {
                    workload.record_path(PathKind::RetriedAfterRestart);
                }
            }
            if end == SendOutcome::Done || sent == ATTEMPTS_MAX || workload.is_healed() {
                return end;
            }
            sleep(Duration::from_millis(self.random.pick([1, 40, 400]))).await;
            if is_roaming {
                self.region = self.random.index(workload.plan.regions);
            }
        }
    }

    /// Sends one attempt, and waits `patience_ms` for its answer. The region goes on with it afterwards.
    async fn attempt(&mut self, request: &mut KeyedRequest, patience_ms: u64) -> SendOutcome {
        let workload = self.application.0;
        let has_session = request.attempts.is_empty() || !self.random.one_in(3);
        let session = if has_session { self.session.clone() } else { Session::new() };
        let wait = Duration::from_millis(self.random.pick([0, 0, 300]));
        let guarantees = Guarantees { wait, timeout: TIMEOUT, ..Guarantees::default() };
        request.attempts.push(self.region);
        let name = workload.names[self.region];
        workload.log(format!("{name} gets {request:?} with {session:?}"));

        let sent = request.clone();
        let call = self.application.in_process(self.region, async move |api| {
            let mut context = ClientContext::new(Hop::First, session.clone());
            let outcomes =
                Box::pin(sent.send(&mut Client::new(&api.region, &mut context), guarantees)).await;
            (outcomes, context.session)
        });
        let (outcomes, session) = match timeout(Duration::from_millis(patience_ms), call).await {
            Ok(Some(answer)) => answer,
            Ok(None) => return SendOutcome::Down,
            Err(_) => return SendOutcome::Unknown,
        };
        workload.log(format!("{name} answers key {} with {outcomes:?}", request.number));
        for (entry, outcome) in zip(&mut request.entries, &outcomes) {
            entry.is_acknowledged |= *outcome == EntryOutcome::Done;
        }

        let is_answer_lost = !workload.is_healed() && self.random.one_in(4);
        if is_answer_lost {
            return SendOutcome::Unknown;
        }
        if has_session {
            self.session = session;
        }
        if outcomes.iter().any(|outcome| matches!(outcome, EntryOutcome::Unknown(_))) {
            SendOutcome::Unknown
        } else if outcomes.iter().all(|outcome| *outcome == EntryOutcome::Done) {
            SendOutcome::Done
        } else {
            SendOutcome::Refused
        }
    }
}
