//! A worker sends one connection's share of a load.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use hdrhistogram::Histogram;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::time::Instant;

use super::client::StoreDisconnected;
use super::{BenchLoad, KeyNumber, LoadLength, RequestKind, StoreClient, WriteNumber};
use crate::arrivals::Arrivals;

/// The number of recent writes that a worker keeps for reading back.
const REMEMBERED: usize = 8;
/// The measured window, which all workers of a load share.
#[derive(Debug, Clone, Copy)]
pub(super) struct MeasuredWindow {
    /// Requests answered from here on are measured.
    pub(super) measured_from: Instant,
    end: LoadEnd,
}

#[derive(Debug, Clone, Copy)]
enum LoadEnd {
    At(Instant),
    AfterRequestsOfAll(u64),
    WithArrivals,
    WithServer,
}

impl MeasuredWindow {
    pub(super) fn starting(now: Instant, length: LoadLength) -> Self {
        match length {
            LoadLength::Time { warm_up, measured } => {
                let measured_from = now + warm_up;
                Self { measured_from, end: LoadEnd::At(measured_from + measured) }
            }
            LoadLength::Requests(requests) => {
                Self { measured_from: now, end: LoadEnd::AfterRequestsOfAll(requests) }
            }
            LoadLength::Paced { .. } => Self { measured_from: now, end: LoadEnd::WithArrivals },
            LoadLength::UntilKilled { .. } => Self { measured_from: now, end: LoadEnd::WithServer },
        }
    }
}

#[derive(Debug)]
pub(super) struct LoadWorker {
    client: StoreClient,
    work: RequestKind,
    share: KeyShare,
    random: SmallRng,
    stamp: WriteNumber,
    window: MeasuredWindow,
    requests_max: u64,
    latency_ns: Rc<RefCell<Histogram<u64>>>,
    written: VecDeque<(KeyNumber, WriteNumber)>,
}

#[derive(Debug)]
pub(super) struct WorkerResults {
    /// The client, still connected.
    pub(super) client: StoreClient,
    pub(super) answered: u64,
    /// The latest write of each recently written item.
    pub(super) written: Vec<(KeyNumber, WriteNumber)>,
}

impl LoadWorker {
    pub(super) fn new(
        load: &BenchLoad,
        index: u32,
        client: StoreClient,
        window: MeasuredWindow,
        latency_ns: &Rc<RefCell<Histogram<u64>>>,
    ) -> Self {
        let own = KeyShare { first: index, of: load.connections, keys: load.keys };
        let share =
            if load.work == RequestKind::Get { KeyShare { first: 0, of: 1, ..own } } else { own };
        let stamp = WriteNumber::before(load.trial, index);
        let requests_max = match window.end {
            LoadEnd::At(_) | LoadEnd::WithArrivals | LoadEnd::WithServer => u64::MAX,
            LoadEnd::AfterRequestsOfAll(requests) => own.part_of(requests),
        };
        Self {
            client,
            work: load.work,
            share,
            random: SmallRng::seed_from_u64(stamp.0),
            stamp,
            window,
            requests_max,
            latency_ns: Rc::clone(latency_ns),
            written: VecDeque::with_capacity(REMEMBERED),
        }
    }

    /// Sends requests until the load ends, and waits for the last response. A paced load has `arrivals`.
    pub(super) async fn run(
        mut self,
        arrivals: Option<Rc<Arrivals>>,
    ) -> anyhow::Result<WorkerResults> {
        let mut answered = 0;
        let mut items = Vec::new();
        let at_once = if let RequestKind::Batch(items) = self.work { items } else { 1 };
        let mut sent_at = Instant::now();
        while answered < self.requests_max && !self.window.is_over(sent_at) {
            if let Some(arrivals) = &arrivals {
                let Some(due) = arrivals.next().await else { break };
                sent_at = due.intended;
            }
            items.clear();
            items.extend((0..at_once).map(|_| self.next(answered)));
            let done = match self.work {
                RequestKind::Get => self.client.get(items[0].0).await,
                _ => self.client.put_all(&items).await,
            };
            // These items have a new value now, or an unknown one.
            self.written.retain(|(written, _)| items.iter().all(|(key, _)| key != written));
            if let Err(error) = done {
                if !matches!(self.window.end, LoadEnd::WithServer)
                    || !error.is::<StoreDisconnected>()
                {
                    return Err(error);
                }
                break;
            }
            let answered_at = Instant::now();
            answered += 1;
            if self.window.measures(answered_at) {
                super::record(&mut self.latency_ns.borrow_mut(), answered_at - sent_at);
            }
            if self.work != RequestKind::Insert {
                self.written.truncate(REMEMBERED - 1);
            }
            if self.work != RequestKind::Get {
                self.written.push_front(items[items.len() - 1]);
            }
            sent_at = answered_at;
        }
        Ok(WorkerResults { client: self.client, answered, written: self.written.into() })
    }

    fn next(&mut self, answered: u64) -> (KeyNumber, WriteNumber) {
        let key = match self.work {
            RequestKind::Fill | RequestKind::Insert => self.share.key(answered),
            _ => self.share.key(self.random.random()),
        };
        self.stamp = self.stamp.next();
        (key, self.stamp)
    }
}

impl MeasuredWindow {
    fn is_over(&self, now: Instant) -> bool {
        matches!(self.end, LoadEnd::At(end) if now >= end)
    }

    fn measures(&self, now: Instant) -> bool {
        now >= self.measured_from && !self.is_over(now)
    }
}

/// Every nth key. Workers write disjoint keys, so each knows its items' values.
#[derive(Debug, Clone, Copy)]
struct KeyShare {
    first: u32,
    of: u32,
    /// The total number of keys.
    keys: u32,
}

impl KeyShare {
    /// Returns a key of this share. Numbers wrap around.
    fn key(self, number: u64) -> KeyNumber {
        let count = u64::from((self.keys - self.first).div_ceil(self.of));
        let place = u32::try_from(number % count).unwrap_or_default();
        KeyNumber(self.first + self.of * place)
    }

    /// Returns this worker's part of `requests`.
    fn part_of(self, requests: u64) -> u64 {
        (requests + u64::from(self.of - 1 - self.first)) / u64::from(self.of)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::time::Duration;

    use tokio::task::LocalSet;

    use super::super::client::tests::scripted;
    use super::super::{KEYS, StoreProtocol};
    use super::*;

    #[test]
    fn the_shares_of_all_clients_are_all_keys_once() {
        for of in [1, 7, 64, 256] {
            let mut keys = BTreeSet::new();
            for first in 0..of {
                let share = KeyShare { first, of, keys: KEYS };
                for number in 0..share.part_of(KEYS.into()) {
                    assert!(keys.insert(share.key(number)), "{of} {first} {number}");
                }
            }
            assert_eq!(keys.len(), 100_000);
            assert_eq!(keys.last(), Some(&KeyNumber(99_999)));
        }
    }

    #[test]
    fn the_parts_of_all_clients_are_all_requests() {
        for requests in [0, 1, 63, 64, 65, 100_000] {
            let parts =
                (0..64).map(|first| KeyShare { first, of: 64, keys: KEYS }.part_of(requests));
            assert_eq!(parts.sum::<u64>(), requests);
        }
    }

    #[test]
    fn only_responses_in_the_window_are_measured() {
        let now = Instant::now();
        let second = Duration::from_secs(1);
        let window =
            MeasuredWindow::starting(now, LoadLength::Time { warm_up: second, measured: second });
        let measured = [0, 999, 1_000, 1_999, 2_000]
            .map(|ms| window.measures(now + Duration::from_millis(ms)));
        assert_eq!(measured, [false, false, true, true, false]);
        let counted = MeasuredWindow::starting(now, LoadLength::Requests(1));
        assert!(counted.measures(now) && !counted.is_over(now + 1_000 * second));
    }

    #[tokio::test]
    async fn a_paced_load_sends_each_request_of_its_schedule() {
        let (server, serving) = scripted(&["+OK\r\n"; 4]);
        let length = LoadLength::Paced { per_second: 4, seconds: 1 };
        let load = BenchLoad { connections: 1, length, ..BenchLoad::fill(server, 2) };
        let outcome = LocalSet::new().run_until(load.run_in(&StoreProtocol::Redis)).await.unwrap();
        serving.join().unwrap();
        assert_eq!(outcome.latency_ns.len(), 4);
        assert!(outcome.measured >= Duration::from_secs(1));
    }

    #[tokio::test]
    async fn only_an_until_killed_load_tolerates_a_disconnect() {
        let until_killed = LoadLength::UntilKilled { after: Duration::ZERO };
        for (length, is_expected) in [(until_killed, true), (LoadLength::Requests(9), false)] {
            let (server, serving) = scripted(&["+OK\r\n", "+OK\r\n", ""]);
            // With two items, the unanswered write goes to the first item again.
            let load = BenchLoad { connections: 1, length, ..BenchLoad::fill(server, 2) };
            let ended = LocalSet::new().run_until(load.run_in(&StoreProtocol::Redis)).await;
            serving.join().unwrap();
            match ended {
                Ok(outcome) => {
                    assert!(is_expected, "{length:?}");
                    assert_eq!(outcome.answered, 2);
                    assert_eq!(outcome.written, [(KeyNumber(1), WriteNumber(2))]);
                }
                Err(error) => assert!(!is_expected, "{length:?}: {error:#}"),
            }
        }
    }
}
