//! What the region holds: journal, overlay, state, and what comes in from others.

use super::super::Kind::{Counter, Gauge, Histogram};
use super::super::Metric;
use super::super::text::Scale;
use super::metric;

pub(super) static METRICS: [Metric; 18] = [
    metric(
        "tombolo_group_changes",
        Histogram,
        "changes",
        "Changes that shared one fdatasync",
        |now, out| {
            out.histogram(&[], &now.region.meters().group_changes.read(), Scale::One);
        },
    ),
    metric(
        "tombolo_journal_sync_duration_seconds",
        Histogram,
        "seconds",
        "One write and fdatasync of the journal",
        |now, out| {
            out.histogram(&[], &now.region.meters().sync.read(), Scale::Nanoseconds);
        },
    ),
    metric(
        "tombolo_journal_written_bytes_total",
        Counter,
        "bytes",
        "Bytes of changes written to the journal",
        |now, out| {
            out.value(&[], now.region.meters().journal_bytes.get());
        },
    ),
    metric(
        "tombolo_journal_kept_bytes",
        Gauge,
        "bytes",
        "What the journal's segments take on the disk, unused room included",
        |now, out| {
            out.value(&[], now.region.journal_kept_bytes());
        },
    ),
    metric(
        "tombolo_journal_limit_bytes",
        Gauge,
        "bytes",
        "The size past which the journal drops segments that peers still need: journal.journal_bytes_max",
        |now, out| out.value(&[], now.region.settings().journal.journal_bytes_max),
    ),
    metric(
        "tombolo_storage_full",
        Gauge,
        "1",
        "1 while the disk has no room and writes are answered 507 storage_full, else 0",
        |now, out| out.value(&[], u8::from(now.region.is_storage_full())),
    ),
    metric(
        "tombolo_overlay_bytes",
        Gauge,
        "bytes",
        "About how much memory holds what is not in the state file yet",
        |now, out| {
            out.value(&[], now.region.view().overlay_bytes());
        },
    ),
    metric(
        "tombolo_overlay_layers",
        Gauge,
        "layers",
        "Layers of the overlay, the one that is written to included",
        |now, out| {
            out.value(&[], now.region.view().overlay_layers());
        },
    ),
    metric(
        "tombolo_materialize_duration_seconds",
        Histogram,
        "seconds",
        "Moving one layer into the state file",
        |now, out| {
            out.histogram(&[], &now.region.meters().materialize.read(), Scale::Nanoseconds);
        },
    ),
    metric(
        "tombolo_changes_applied_total",
        Counter,
        "changes",
        "Changes taken in, by where they were made: in this region (local) or in another (remote)",
        |now, out| {
            let meters = now.region.meters();
            out.value(&[("origin", "local")], meters.changes_local.get());
            out.value(&[("origin", "remote")], meters.changes_remote.get());
        },
    ),
    metric(
        "tombolo_conflicts_opened_total",
        Counter,
        "writes",
        "Writes that lost to a concurrent one here, and are kept as open conflicts",
        |now, out| {
            out.value(&[], now.region.meters().conflicts.get());
        },
    ),
    metric(
        "tombolo_uncollected_changes",
        Gauge,
        "changes",
        "Changes since the last cut: what they have removed is still remembered",
        |now, out| {
            let view = now.region.view();
            let cut = view.catalog().cut();
            let beyond =
                view.vector().iter().map(|(replica, seq)| seq - cut.get(&replica).min(seq));
            out.value(&[], beyond.sum::<u64>());
        },
    ),
    metric(
        "tombolo_items_forgotten_total",
        Counter,
        "items",
        "Deleted items that are gone from the state file, since every region has applied their removal",
        |now, out| {
            out.value(&[], now.region.meters().items_forgotten.get());
        },
    ),
    metric(
        "tombolo_held_back_bytes",
        Gauge,
        "bytes",
        "Changes that have arrived and wait for what they depend on",
        |now, out| {
            out.value(&[], now.region.meters().held_back_bytes.get());
        },
    ),
    metric(
        "tombolo_set_aside_changes",
        Gauge,
        "changes",
        "Changes of other regions that could not be applied and are set aside",
        |now, out| {
            out.value(&[], now.region.view().exceptions().len());
        },
    ),
    metric(
        "tombolo_verify_spans_compared_total",
        Counter,
        "spans",
        "Spans of keys that were compared with another region's because this one asked",
        |now, out| {
            out.value(&[], now.region.meters().spans_compared.get());
        },
    ),
    metric(
        "tombolo_items_repaired_total",
        Counter,
        "items",
        "Items whose state here was changed by joining another region's",
        |now, out| {
            out.value(&[], now.region.meters().states_joined.get());
        },
    ),
    metric(
        "tombolo_states_refused_total",
        Counter,
        "states",
        "States of other regions that could not be what they were said to be",
        |now, out| {
            out.value(&[], now.region.meters().states_refused.get());
        },
    ),
];
