//! The region watches itself through the console, also while no browser is open.
//!
//! It records the alarms that follow from its own reports, and learns where its peers' consoles are.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::LocalBoxFuture;
use serde_json::Value;
use tokio::runtime::Handle;
use tokio::task::LocalSet;
use tokio::time::sleep;
use tombolo_console::{AdminCall, AdminReply, Backend, Console};
use tombolo_region::host::{DutyCycle, blocking};
use tombolo_region::{ForwardReply, ForwardRequest, LinkState};

use super::Api;
use crate::admin::events::alarms::{AlarmRecorder, is_of_process};
use crate::request::Source;

const INTERVAL: Duration = Duration::from_secs(1);
/// With many tables the interval grows, so that the alarms take about 2 % of one core.
const ALARMS_DUTY_CYCLE: DutyCycle = DutyCycle::one_in(51);
/// Beyond this many, the spaces of a process share the time for their alarms.
const SPACES_AT_FULL_RATE: usize = 4;
const PEER_TIMEOUT: Duration = Duration::from_secs(3);

/// The reports that this region gives to its peers. They need no token.
struct OwnReports(Api);

impl Backend for OwnReports {
    fn call(&self, call: AdminCall) -> LocalBoxFuture<'static, Result<AdminReply, String>> {
        let api = self.0.clone();
        Box::pin(async move {
            if call.peer.is_some() {
                return Err("each region records its own alarms".to_owned());
            }
            let ForwardReply { status, body, .. } =
                api.answer_message(get(call.target), Source::Peer).await;
            Ok(AdminReply { status, etag: None, warnings: Vec::new(), body })
        })
    }
}

fn get(target: String) -> ForwardRequest {
    let headers = Vec::new();
    let body = Vec::new();
    ForwardRequest { method: "GET".to_owned(), target, headers, body, timeout: PEER_TIMEOUT }
}

impl Api {
    /// Records alarms as they are raised and cleared, until the future is dropped.
    pub(super) async fn record_alarms(&self) {
        let mut recorder = AlarmRecorder::default();
        let mut took = Duration::ZERO;
        loop {
            sleep(INTERVAL.max(ALARMS_DUTY_CYCLE.pause_after(took)) * self.alarm_slowdown()).await;
            let name = self.cx().region.name();
            let reports = Arc::new(OwnReports(self.clone()));
            let began = Instant::now();
            // The console's futures cannot move between threads.
            let alarms = blocking(move || {
                let alarms = Console::alarms(name.to_string(), reports);
                Handle::current().block_on(LocalSet::new().run_until(alarms))
            });
            match alarms.await.unwrap_or_else(|error| Err(error.to_string())) {
                Ok(mut alarms) => {
                    let space = self.cx().region.settings().space;
                    if self
                        .0
                        .dispatchers
                        .upgrade()
                        .is_some_and(|dispatchers| !dispatchers.is_first_holder(space))
                    {
                        alarms.retain(|alarm| !is_of_process(alarm));
                    }
                    self.0.events.record(self.cx().region.data().now_ms(), recorder.update(alarms));
                }
                Err(error) => tracing::debug!(error, "cannot read the alarms; retrying"),
            }
            // A longer time is a stall of the machine, after which alarms matter most.
            took = began.elapsed().min(INTERVAL / 5);
        }
    }

    fn alarm_slowdown(&self) -> u32 {
        let dispatchers =
            self.0.dispatchers.upgrade().filter(|_| self.cx().region.settings().space.is_some());
        let count = dispatchers.map_or(1, |dispatchers| dispatchers.all().len().max(1));
        u32::try_from(count.div_ceil(SPACES_AT_FULL_RATE)).unwrap_or(1)
    }

    /// Asks each peer for its console's URL when its link comes up, so that the URL is known in an outage.
    pub(super) async fn locate_consoles(&self) {
        let region = &self.cx().region;
        let mut located = BTreeSet::new();
        loop {
            region.peers().tick(INTERVAL).await;
            for link in region.cluster().links() {
                if !matches!(link.state, LinkState::Up | LinkState::Lagging) {
                    located.remove(&link.peer);
                } else if !located.contains(&link.peer)
                    && let Ok(reply) =
                        region.peers().inspect(link.peer, get("/v1/region".to_owned())).await
                    && reply.status == 200
                    && let Ok(report) = serde_json::from_slice::<Value>(&reply.body)
                {
                    self.0
                        .console
                        .console
                        .locate(link.peer.as_str(), report["console_url"].as_str());
                    located.insert(link.peer);
                }
            }
        }
    }
}
