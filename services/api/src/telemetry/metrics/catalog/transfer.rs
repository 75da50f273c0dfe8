//! These metrics describe the state transfer that this region receives.

use prometheus::proto::MetricType::{COUNTER, GAUGE};
use tombolo_replication::state_transfer::TransferProgress;

use super::super::{Metric, Scrape};
use super::metric;

pub(super) static METRICS: [Metric; 4] = [
    metric(
        "tombolo_transfer_copies_total",
        COUNTER,
        "Copies of a peer's state that this region has begun. A state transfer normally takes one.",
        |scrape, out| out.value(&[], scrape.region.state_copies()),
    ),
    metric(
        "tombolo_transfer_progress_ratio",
        GAUGE,
        "The finished share of the state transfer's phase, copying or replaying. It is absent until the donor has counted its items.",
        |scrape, out| {
            if let Some(TransferProgress { phase, done, total: Some(total), .. }) = progress(scrape)
            {
                #[expect(clippy::cast_precision_loss, reason = "the total is an estimate")]
                let share = if total == 0 { 1.0 } else { done as f64 / total as f64 };
                out.float(&[("phase", phase.name())], share);
            }
        },
    ),
    metric(
        "tombolo_transfer_left_seconds",
        GAUGE,
        "Estimated time until the state transfer's phase ends. It is absent unless the remaining work shrinks.",
        |scrape, out| {
            if let Some(TransferProgress { phase, left_ms: Some(left_ms), .. }) = progress(scrape) {
                out.millis(&[("phase", phase.name())], left_ms);
            }
        },
    ),
    metric(
        "tombolo_transfer_spool_bytes",
        GAUGE,
        "Disk space of the changes that wait for the end of the state transfer's copy.",
        |scrape, out| out.value(&[], scrape.region.spool_bytes()),
    ),
];

fn progress(scrape: &Scrape<'_>) -> Option<TransferProgress> {
    scrape.region.transfer_progress(scrape.region.name())
}
