//! The capacity report shows how full each [`Resource`] is, and when it will be full.
//!
//! ```text
//!  resources ─ every 5 s ─▶ histories ─▶ growth ─┬─▶ report ─▶ /v1/capacity, /metrics
//!      └─────────────── at each call ────────────┘
//! ```
//!
//! The region decides each level, so the alert, the console and `doctor` agree. Histories live in memory only.

mod absences;
mod assessment;
mod history;
mod items;
mod machine;
mod refusals;
mod region;
mod resource;
mod threads;

use core::time::Duration;
use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use tombolo_bodies::capacity::CapacityBody;
use tombolo_causality::RegionId;
use tombolo_region::Region;
use tombolo_region::host::blocking;
use tombolo_region::host::reads::in_background;
use tombolo_replication::access::Grants;
use tombolo_storage::{LargestItems, with_causes};

use self::absences::{Absences, held_collection};
use self::assessment::{assess, without_early_forecast};
use self::history::{History, KEPT, Sample};
use self::items::ItemResource;
pub use self::machine::resident_bytes;
pub(crate) use self::machine::{FILES_PER_SPACE, FileSystem, open_files};
use self::refusals::RefusalHistory;
pub use self::resource::{Fills, Resource};
use self::threads::{ThreadHistory, ThreadTimes};
use crate::telemetry::metrics::RequestMetrics;

/// The time between two samples.
const INTERVAL: Duration = Duration::from_secs(5);

/// The answer to `GET /v1/capacity`, and what only the metrics show.
#[derive(Debug)]
pub(crate) struct CapacityReport {
    pub(crate) body: CapacityBody,
    /// Each member that stays away, with the length of its absence.
    pub(crate) absences: BTreeMap<RegionId, Duration>,
}

impl CapacityReport {
    /// Returns the body without the keys that `grants` may not read.
    pub(crate) fn body_for(mut self, grants: &Grants) -> CapacityBody {
        for resource in &mut self.body.resources {
            resource.items.retain(|item| grants.may_read(&item.table, &item.key));
        }
        self.body
    }
}

/// The resources that the servers add, and the shared ones that this space reports for all.
#[derive(Debug)]
pub(crate) struct ServerResources {
    pub(crate) resources: Vec<Resource>,
    pub(crate) reports_process: bool,
    pub(crate) reports_database: bool,
}

/// The recent samples of a region's resources.
#[derive(Debug)]
pub(crate) struct Capacity(Mutex<Samples>);

#[derive(Debug)]
struct Samples {
    histories: BTreeMap<&'static str, History>,
    /// The latest reading of the resources that are too slow for each report.
    slow_resources: Vec<Resource>,
    transaction_ids: Option<Resource>,
    largest_items: LargestItems,
    refusals: RefusalHistory,
    absences: Absences,
    threads: ThreadHistory,
}

impl Capacity {
    pub(crate) fn new() -> Self {
        Self(Mutex::new(Samples {
            histories: BTreeMap::new(),
            slow_resources: Vec::new(),
            transaction_ids: None,
            largest_items: LargestItems::new(),
            refusals: RefusalHistory::new(),
            absences: Absences::default(),
            threads: ThreadHistory::default(),
        }))
    }

    /// Samples until the future is dropped. `of_servers` reads the resources that the region does not own.
    pub(crate) async fn run(
        &self,
        region: &Region,
        requests: &RequestMetrics,
        of_servers: impl Fn() -> ServerResources,
    ) {
        let sample = async {
            loop {
                self.sample(region, requests, of_servers());
                sleep(INTERVAL).await;
            }
        };
        // The backups may lie on a network's disk, whose stall must not stop the other samples.
        let read_slow_resources = async {
            loop {
                let region = region.clone();
                match blocking(move || machine::slow_resources(&region)).await {
                    Ok(resources) => self.0.lock().slow_resources = resources,
                    Err(error) => tracing::warn!(%error, "cannot measure open files and backups"),
                }
                sleep(INTERVAL).await;
            }
        };
        let read_largest_items = async {
            loop {
                let view = region.data().view();
                match in_background(move || view.largest_items()).await {
                    Ok(items) => self.0.lock().largest_items = items,
                    Err(error) => {
                        tracing::warn!(
                            error = with_causes(&error),
                            "cannot list the largest items"
                        );
                    }
                }
                sleep(INTERVAL).await;
            }
        };
        let read_transaction_ids = async {
            while let Some(lease) = region.health().lease().cloned() {
                match in_background(move || Ok(lease.transaction_ids()?)).await {
                    Ok(ids) => self.0.lock().transaction_ids = ids.map(region::wraparound),
                    Err(error) => {
                        let error = with_causes(&error);
                        tracing::warn!(error, "cannot count the database's transaction ids");
                    }
                }
                sleep(INTERVAL).await;
            }
        };
        tokio::join!(sample, read_slow_resources, read_largest_items, read_transaction_ids);
    }

    fn sample(&self, region: &Region, requests: &RequestMetrics, of_servers: ServerResources) {
        let resources = self.read(region, &self.read_items(region), of_servers);
        let mut samples = self.0.lock();
        let now = Instant::now();
        for Resource { name, used, .. } in resources {
            samples.histories.entry(name).or_default().push(Sample { at: now, value: used });
        }
        samples.refusals.push(now, requests.of_applications());
        samples.absences.update(region, now);
        samples.threads.push(ThreadTimes::of(region));
    }

    pub(crate) fn report(
        &self,
        region: &Region,
        requests: &RequestMetrics,
        of_servers: ServerResources,
    ) -> CapacityReport {
        let of_items = self.read_items(region);
        let resources = self.read(region, &of_items, of_servers);
        let mut samples = self.0.lock();
        let now = Instant::now();
        let absences = samples.absences.update(region, now);
        // The time before a member left would dilute the growth since then.
        let absent_for = absences.values().max().copied().unwrap_or(KEPT);
        let with_history = |mut resource: Resource| {
            // With every member present, the journal stops at the feed's share.
            if resource.name == region::JOURNAL && absences.is_empty() {
                resource = without_early_forecast(resource);
            }
            let is_held = region::GROW_WHILE_HELD.contains(&resource.name);
            let history = samples.histories.entry(resource.name).or_default();
            let mut body = assess(resource, history, now, if is_held { absent_for } else { KEPT });
            if let Some(named) = of_items.iter().find(|named| named.resource.name == resource.name)
            {
                body.items.clone_from(&named.items);
            }
            body
        };
        let resources: Vec<_> = resources.into_iter().map(with_history).collect();
        let body = CapacityBody {
            held: held_collection(
                &absences,
                region.data().view().uncollected_changes(),
                &resources,
            ),
            refusals: samples.refusals.until(requests.of_applications()),
            resources,
        };
        CapacityReport { body, absences }
    }

    fn read_items(&self, region: &Region) -> [ItemResource; 3] {
        let sample = self.0.lock().largest_items.clone();
        items::resources(region, sample)
    }

    fn read(
        &self,
        region: &Region,
        of_items: &[ItemResource],
        of_servers: ServerResources,
    ) -> Vec<Resource> {
        let ServerResources { resources: of_servers, reports_process, reports_database } =
            of_servers;
        let mut resources = if reports_process { machine::resources(region) } else { Vec::new() };
        resources.extend(&self.0.lock().slow_resources);
        resources.retain(|resource| reports_process || resource.name != machine::OPEN_FILES);
        resources.extend(self.0.lock().transaction_ids.filter(|_| reports_database));
        resources.extend(region::resources(region).chain(of_servers));
        resources.extend(self.0.lock().threads.resources(ThreadTimes::of(region)));
        resources.extend(of_items.iter().map(|named| named.resource));
        resources.retain(|resource| resource.limit > 0);
        resources
    }
}
