//! Clients of every strategy send requests through a load balancer. They never retry, and none may fail.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use serde_json::json;

use crate::support::{
    HttpClient, LocalCluster, LocalRegion, NAMES, eventually, item, led_by, throttle,
};

/// Each client's table, and the target of its increments.
const CLIENTS: [(&str, &str); 6] = [
    ("anywhere", "one"),
    ("anywhere", "two?w=2"),
    ("at_a", "one"),
    ("at_b", "one"),
    ("at_c", "one"),
    ("quorum", "one"),
];

/// The increments that a client sends to one region, before it moves to the next.
const ROUND: u64 = 2;
const PAUSE: Duration = Duration::from_millis(10);

/// Each client's connection to one region. It is empty while the region gets no requests.
type RegionConnections = Vec<Mutex<HttpClient>>;

#[derive(Default)]
struct TrafficState {
    routes: [RwLock<RegionConnections>; NAMES.len()],
    acknowledged: [AtomicU64; CLIENTS.len()],
    failures: Mutex<Vec<String>>,
    is_over: AtomicBool,
}

pub(super) struct RolloutTraffic {
    shared: Arc<TrafficState>,
    clients: Vec<JoinHandle<()>>,
}

impl RolloutTraffic {
    /// Defines the tables and starts the clients.
    pub(super) fn begin(cluster: &LocalCluster) -> Self {
        let home = |home| led_by(home, "semi_sync");
        for (table, strategy) in [
            ("anywhere", json!({"mode": "multi_leader"})),
            ("at_a", home("a")),
            ("at_b", home("b")),
            ("at_c", home("c")),
            ("quorum", json!({"mode": "quorum"})),
        ] {
            let definition = json!({"type": "counter", "strategy": strategy});
            let path = format!("/v1/tables/{table}");
            cluster.at("a").call("PUT", &path, Some(&definition)).expect(201);
        }
        let mut traffic = Self { shared: Arc::default(), clients: Vec::new() };
        for region in cluster.all() {
            traffic.admit(region);
        }
        for nth in 0..CLIENTS.len() {
            let shared = Arc::clone(&traffic.shared);
            traffic.clients.push(thread::spawn(move || shared.work(nth)));
        }
        traffic.go_on("the start");
        traffic
    }

    /// Sends requests to `region` over new connections, with its present credentials.
    pub(super) fn admit(&self, region: &LocalRegion) {
        self.route(region, CLIENTS.map(|_| Mutex::new(region.client())).into());
    }

    /// Sends no more requests to `region`, and waits for those that it has.
    pub(super) fn drain(&self, region: &LocalRegion) {
        self.route(region, Vec::new());
    }

    fn route(&self, region: &LocalRegion, route: RegionConnections) {
        let nth = NAMES.iter().position(|name| *name == region.name).unwrap();
        *self.shared.routes[nth].write() = route;
    }

    /// Waits until every client has used every region again. Asserts that no request has failed.
    #[track_caller]
    pub(super) fn go_on(&self, after: &str) {
        let counts = || self.shared.acknowledged.each_ref().map(|count| count.load(Relaxed));
        let before = counts();
        eventually("every client makes progress", || {
            self.assert_no_failure(after);
            counts().iter().zip(before).all(|(now, before)| *now >= before + 3 * ROUND)
        });
    }

    fn assert_no_failure(&self, after: &str) {
        let failures = self.shared.failures.lock().clone();
        assert!(failures.is_empty(), "after {after}: {failures:#?}");
    }

    /// Stops the clients. Asserts that every region holds each acknowledged increment once.
    pub(super) fn end(mut self, cluster: &LocalCluster) {
        self.stop();
        self.assert_no_failure("the end");
        cluster.converge();
        for ((table, target), count) in CLIENTS.iter().zip(&self.shared.acknowledged) {
            let key = target.trim_end_matches("?w=2");
            for region in cluster.all() {
                assert_eq!(region.value(table, key), count.load(Relaxed), "{table}/{key}");
            }
        }
    }

    fn stop(&mut self) {
        self.shared.is_over.store(true, Relaxed);
        for client in self.clients.drain(..) {
            client.join().unwrap();
        }
    }
}

impl Drop for RolloutTraffic {
    fn drop(&mut self) {
        self.stop();
    }
}

impl TrafficState {
    fn work(&self, nth: usize) {
        let routes = self.routes.iter().zip(NAMES).cycle().skip(nth);
        for (route, name) in routes.take_while(|_| !self.is_over.load(Relaxed)) {
            let route = route.read();
            let Some(client) = route.get(nth) else { continue };
            let mut client = client.lock();
            if let Err(failure) = (0..ROUND).try_for_each(|_| self.step(nth, &mut client)) {
                let failure = format!("{:?} at {name}: {failure}", CLIENTS[nth]);
                return self.failures.lock().push(failure);
            }
        }
    }

    fn step(&self, nth: usize, client: &mut HttpClient) -> Result<(), String> {
        let (table, target) = CLIENTS[nth];
        let mut call = |method, body| match client.call(method, &item(table, target), body) {
            Ok(reply) if reply.status == 200 => Ok(reply.body),
            Ok(reply) => Err(format!("{method}: {}", reply.text())),
            Err(error) => Err(format!("{method}: {error}")),
        };
        let count = self.acknowledged[nth].load(Relaxed);
        if table == "quorum" && count > 0 {
            let read = call("GET", None)?;
            if read["value"] != count {
                return Err(format!("read {read} after {count} increments"));
            }
        }
        let increment = json!({"increment": 1});
        call("PATCH", Some(&increment))?;
        self.acknowledged[nth].fetch_add(1, Relaxed);
        throttle(PAUSE);
        Ok(())
    }
}
