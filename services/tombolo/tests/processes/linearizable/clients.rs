//! Concurrent clients contend for one key after the other, and record the responses.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tombolo_simulation::Random;
use tombolo_simulation::timeline::{KeyAction, KeyTimeline, TimedCall, Value};

use super::TABLE;
use crate::support::{
    HttpCallError, HttpClient, LocalCluster, LocalRegion, eventually, item, throttle,
};

/// Clients leave a key after this many values, so a write that is lost there stays lost.
const VALUES_PER_KEY: u64 = 24;
const CLIENTS_PER_REGION: usize = 2;
const THINK_TIME: Duration = Duration::from_millis(10);

/// The running clients. Dropping this value stops them.
pub(super) struct Clients {
    record: Arc<RegisterHistory>,
    threads: Vec<JoinHandle<()>>,
}

struct RegisterHistory {
    began: Instant,
    values: AtomicU64,
    is_over: AtomicBool,
    timelines: Mutex<BTreeMap<u64, KeyTimeline>>,
    failures: Mutex<Vec<String>>,
}

impl Clients {
    pub(super) fn start(cluster: &LocalCluster, seed: u64) -> Self {
        let record = Arc::new(RegisterHistory {
            began: Instant::now(),
            values: AtomicU64::new(0),
            is_over: AtomicBool::new(false),
            timelines: Mutex::default(),
            failures: Mutex::default(),
        });
        let mut seeds = Random::new(seed);
        let spawn = |region: &LocalRegion| {
            let record = Arc::clone(&record);
            let client = region.client();
            let seed = seeds.next_u64();
            thread::spawn(move || record.work(client, Random::new(seed)))
        };
        let threads = cluster.all().repeat(CLIENTS_PER_REGION).into_iter().map(spawn).collect();
        Self { record, threads }
    }

    /// Waits until `count` writes that begin from now on are acknowledged.
    pub(super) fn wait_for_writes(&self, count: usize) {
        let since_us = self.record.now_us();
        eventually("writes are acknowledged", || {
            let timelines = self.record.timelines.lock();
            let calls = timelines.values().flat_map(|timeline| &timeline.0);
            let writes = calls
                .filter(|call| matches!(call.action, KeyAction::Write(_) | KeyAction::Swap(..)));
            writes.filter(|call| call.began_us > since_us && call.ended_us.is_some()).count()
                >= count
        });
    }

    /// Ends the clients, reads every key in `region` and checks all timelines. Returns the failed requests.
    pub(super) fn assert_linearizable(mut self, region: &LocalRegion) -> Vec<String> {
        self.record.is_over.store(true, Ordering::Relaxed);
        self.threads.drain(..).for_each(|thread| thread.join().unwrap());
        let record = &self.record;
        let mut client = region.client();
        let keys: Vec<_> = record.timelines.lock().keys().copied().collect();
        for key in keys {
            eventually("the key is read", || record.read(&mut client, key).is_some());
            let timeline = &record.timelines.lock()[&key];
            assert_eq!(timeline.check_linearizable(), Ok(()), "key {key}: {timeline:?}");
        }
        record.failures.lock().clone()
    }
}

impl Drop for Clients {
    fn drop(&mut self) {
        self.record.is_over.store(true, Ordering::Relaxed);
    }
}

impl RegisterHistory {
    fn work(&self, mut client: HttpClient, mut random: Random) {
        while !self.is_over.load(Ordering::Relaxed) {
            throttle(THINK_TIME);
            if client.call("GET", "/v1/tables", None).is_err() {
                // The clients of a killed region must not use up the keys.
                continue;
            }
            let value = self.values.fetch_add(1, Ordering::Relaxed);
            let key = value / VALUES_PER_KEY;
            let value = Some(value);
            match random.below(8) {
                0 => self.write(&mut client, key, KeyAction::Write(None), ""),
                1 => self.write(&mut client, key, KeyAction::Swap(None, value), ""),
                2..5 => self.write(&mut client, key, KeyAction::Write(value), ""),
                _ => {
                    if let Some((found, version)) = self.read(&mut client, key) {
                        self.write(&mut client, key, KeyAction::Swap(found, value), &version);
                    }
                }
            }
        }
    }

    fn read(&self, client: &mut HttpClient, key: u64) -> Option<(Value, String)> {
        let path = item(TABLE, &format!("{key}?consistency=strong"));
        let began_us = self.now_us();
        match client.call("GET", &path, None) {
            Ok(reply) if matches!(reply.status, 200 | 404) => {
                let value = reply.body["value"].as_u64();
                self.note(key, KeyAction::Read(value), began_us, Some(self.now_us()));
                Some((value, reply.header("etag").unwrap_or_default().to_owned()))
            }
            failure => {
                self.failures.lock().push(format!("GET: {:?}", failure.map(|reply| reply.text())));
                None
            }
        }
    }

    fn write(&self, client: &mut HttpClient, key: u64, action: KeyAction, version: &str) {
        let (method, body) = match action {
            KeyAction::Write(Some(value)) | KeyAction::Swap(_, Some(value)) => {
                ("PUT", value.to_string())
            }
            _ => ("DELETE", String::new()),
        };
        let condition = match action {
            KeyAction::Swap(None, _) => Some(("If-None-Match", "*")),
            KeyAction::Swap(..) => Some(("If-Match", version)),
            _ => None,
        };
        let path = item(TABLE, &key.to_string());
        let began_us = self.now_us();
        let reply = client.send(method, &path, condition.as_slice(), body.as_bytes());
        let ended_us = Some(self.now_us());
        match (reply.as_ref().map(|reply| reply.status), action) {
            (Ok(200 | 201 | 204), _) => return self.note(key, action, began_us, ended_us),
            (Ok(404), KeyAction::Write(None)) => {
                return self.note(key, KeyAction::Read(None), began_us, ended_us);
            }
            (Ok(412), KeyAction::Swap(from, _)) => {
                return self.note(key, KeyAction::Mismatch(from), began_us, ended_us);
            }
            (Ok(504) | Err(HttpCallError::Unanswered(_)), _) => {
                self.note(key, action, began_us, None);
            }
            (Ok(503) | Err(HttpCallError::NotSent(_)), _) => {}
            _ => panic!("{action:?}: {reply:?}"),
        }
        self.failures.lock().push(format!("{method}: {:?}", reply.map(|reply| reply.text())));
    }

    fn note(&self, key: u64, action: KeyAction, began_us: u64, ended_us: Option<u64>) {
        self.timelines.lock().entry(key).or_default().0.push(TimedCall {
            action,
            began_us,
            ended_us,
        });
    }

    fn now_us(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_micros()).unwrap()
    }
}
