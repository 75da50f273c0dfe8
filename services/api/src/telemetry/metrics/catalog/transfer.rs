//! These metrics describe the state transfer that this region receives.

use tombolo_region::Region;
use tombolo_region::metrics::Page;
use tombolo_replication::state_transfer::TransferProgress;

pub(crate) fn report(region: &Region, page: &mut Page) {
    let progress = region.cluster().transfer_progress(region.name());
    let out = page.section("State transfer");
    out.counter(
        "tombolo_transfer_copies_total",
        "Copies of a peer's state that this region has begun. A state transfer normally takes one.",
    )
    .value(&[], region.cluster().state_copies());
    let finished = out.gauge(
        "tombolo_transfer_progress_ratio",
        "The finished share of the state transfer's phase, copying or replaying. It is absent until the donor has counted its items.",
    );
    if let Some(TransferProgress { phase, done, total: Some(total), .. }) = progress {
        #[expect(clippy::cast_precision_loss, reason = "the total is an estimate")]
        let share = if total == 0 { 1.0 } else { done as f64 / total as f64 };
        finished.float(&[("phase", phase.name())], share);
    }
    let left = out.gauge(
        "tombolo_transfer_left_seconds",
        "Estimated time until the state transfer's phase ends. It is absent unless the remaining work shrinks.",
    );
    if let Some(TransferProgress { phase, left_ms: Some(left_ms), .. }) = progress {
        left.millis(&[("phase", phase.name())], left_ms);
    }
    out.gauge(
        "tombolo_transfer_spool_bytes",
        "Disk space of the changes that wait for the end of the state transfer's copy.",
    )
    .value(&[], region.cluster().spool_bytes());
}
