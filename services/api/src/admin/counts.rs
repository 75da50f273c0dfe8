//! A cache holds the size of each table, and the number of its items and open conflicts.
//!
//! Writes maintain no counters. A request that finds the cache stale starts a count in the background.
//! Conflicts are counted apart from items, so a large table does not delay them.
//!
//! Quotas, Redis and `/couch` keep their own counts, because this one may be stale and knows no key prefixes.

mod counter;
mod slice;

use core::time::Duration;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use tokio::time::timeout;
use tombolo_bodies::tables::{CountsBody, TableCountBody};
use tombolo_region::Region;
use tombolo_region::host::DutyCycle;
use tombolo_replication::access::{Grants, Scope};

use self::counter::TableCounter;
use crate::http::rfc3339;
use crate::request::context::ApiContext;

/// The time that a request waits for a new count. Small tables are counted within it.
const GRACE: Duration = Duration::from_millis(20);

const ITEMS_DUTY_CYCLE: DutyCycle = DutyCycle::one_in(10);
const CONFLICTS_DUTY_CYCLE: DutyCycle = DutyCycle::one_in(4);

#[derive(Debug)]
pub(crate) struct CountCache {
    items: TableCounter,
    conflicts: TableCounter,
}

impl CountCache {
    pub(crate) fn new() -> Self {
        Self {
            items: TableCounter::new(slice::items, ITEMS_DUTY_CYCLE),
            conflicts: TableCounter::new(slice::open_conflicts, CONFLICTS_DUTY_CYCLE),
        }
    }

    /// Counts on demand, until the future is dropped.
    pub(crate) async fn run(&self, region: &Region) {
        tokio::join!(self.items.run(region), self.conflicts.run(region));
    }

    /// Answers `GET /v1/counts`.
    pub(crate) async fn get(&self, cx: &ApiContext, grants: &Grants) -> HttpResponse {
        let view = cx.region.data().view();
        let expiry_ms = cx.region.data().expiry_ms();
        let is_consistent = !cx.region.health().is_catching_up();
        let refresh = async {
            tokio::join!(
                self.items.refresh(&view, expiry_ms),
                self.conflicts.refresh(&view, expiry_ms)
            )
        };
        let is_fresh = is_consistent && timeout(GRACE, refresh).await.is_ok();
        let [items, conflicts] = [&self.items, &self.conflicts]
            .map(|counter| counter.latest().filter(|_| is_consistent));
        let tables = view
            .catalog()
            .iter()
            .filter(|table| grants.allows_some_key(Scope::Monitor, table.name.as_str()));
        let tables = tables.map(|table| TableCountBody {
            table: table.name.as_str().to_owned(),
            items: items.as_ref().and_then(|count| count.for_table(&table.id)).map(|it| it.number),
            bytes: items.as_ref().and_then(|count| count.for_table(&table.id)).map(|it| it.bytes),
            open_conflicts: conflicts
                .as_ref()
                .and_then(|count| count.for_table(&table.id))
                .map(|it| it.number),
        });
        let at_ms = items.iter().chain(&conflicts).map(|count| count.at_ms).min();
        let counted_at = at_ms.map(rfc3339::text);
        let body = CountsBody { counted_at, counting: !is_fresh, tables: tables.collect() };
        cx.responses.serialize(StatusCode::OK, &body)
    }
}
