//! These metrics describe the journal, the overlay and applied changes.

use prometheus::proto::MetricType::{COUNTER, GAUGE, HISTOGRAM};

use super::super::Metric;
use super::metric;

pub(super) static METRICS: [Metric; 28] = [
    metric(
        "tombolo_group_changes",
        HISTOGRAM,
        "Changes committed together by one fdatasync.",
        |scrape, out| {
            out.histogram(&[], &scrape.region.metrics().group_changes);
        },
    ),
    metric(
        "tombolo_journal_sync_duration_seconds",
        HISTOGRAM,
        "Time of one journal write and its fdatasync.",
        |scrape, out| out.histogram(&[], &scrape.region.metrics().sync),
    ),
    metric(
        "tombolo_journal_written_bytes_total",
        COUNTER,
        "Bytes of changes written to the journal.",
        |scrape, out| out.value(&[], scrape.region.metrics().journal_bytes.get()),
    ),
    metric(
        "tombolo_journal_kept_bytes",
        GAUGE,
        "Disk space of the journal's segments, including their unused space.",
        |scrape, out| out.value(&[], scrape.region.journal_kept_bytes()),
    ),
    metric(
        "tombolo_journal_limit_bytes",
        GAUGE,
        "The setting journal.journal_bytes_max. Above it the journal drops segments that peers still need.",
        |scrape, out| out.value(&[], scrape.region.settings().journal.journal_bytes_max),
    ),
    metric(
        "tombolo_storage_full",
        GAUGE,
        "1 while the disk is full and writes get 507 storage_full, else 0.",
        |scrape, out| out.value(&[], scrape.region.is_storage_full()),
    ),
    metric(
        "tombolo_overlay_bytes",
        GAUGE,
        "Estimated memory of the changes that are not yet in the state file.",
        |scrape, out| out.value(&[], scrape.region.view().overlay_bytes()),
    ),
    metric(
        "tombolo_overlay_layers",
        GAUGE,
        "In-memory layers of changes not yet in the state file, including the active one.",
        |scrape, out| out.value(&[], scrape.region.view().overlay_layers()),
    ),
    metric(
        "tombolo_state_runs",
        GAUGE,
        "Sorted runs that wait in the state file to be merged.",
        |scrape, out| out.value(&[], scrape.region.view().state_runs()),
    ),
    metric(
        "tombolo_database_reads_total",
        COUNTER,
        "Statements that read the state in a database, by thread: background, or serving, where clients or peers wait.",
        |scrape, out| {
            let reads = scrape.region.view().database_reads();
            out.value(&[("thread", "background")], reads.background);
            out.value(&[("thread", "serving")], reads.inline);
        },
    ),
    metric(
        "tombolo_materialize_duration_seconds",
        HISTOGRAM,
        "Time to move one in-memory layer into the state file.",
        |scrape, out| out.histogram(&[], &scrape.region.metrics().materialize),
    ),
    metric(
        "tombolo_building_indexes",
        GAUGE,
        "Indexes that this region is still building. Their queries get 503 index_building.",
        |scrape, out| out.value(&[], scrape.region.view().index_builds().count()),
    ),
    metric(
        "tombolo_unindexed_items",
        GAUGE,
        "Items that index builds have counted and not yet read.",
        |scrape, out| {
            let view = scrape.region.view();
            let left = view.index_builds().filter_map(|it| Some(it.items_total? - it.items_done));
            out.value(&[], left.sum::<u64>());
        },
    ),
    metric(
        "tombolo_changes_applied_total",
        COUNTER,
        "Applied changes, by origin: local or remote.",
        |scrape, out| {
            let metrics = scrape.region.metrics();
            out.value(&[("origin", "local")], metrics.changes_local.get());
            out.value(&[("origin", "remote")], metrics.changes_remote.get());
        },
    ),
    metric(
        "tombolo_conflicts_opened_total",
        COUNTER,
        "Writes that lost to a concurrent write and became open conflicts here.",
        |scrape, out| out.value(&[], scrape.region.metrics().conflicts.get()),
    ),
    metric(
        "tombolo_conflicts_pruned_total",
        COUNTER,
        "Expired conflicts of idle items that this region has pruned for all regions.",
        |scrape, out| out.value(&[], scrape.region.metrics().conflicts_pruned.get()),
    ),
    metric(
        "tombolo_borrow_rounds_total",
        COUNTER,
        "Rounds in which this region asked its peers for shares of a bounded counter.",
        |scrape, out| out.value(&[], scrape.region.metrics().borrow_rounds.get()),
    ),
    metric(
        "tombolo_share_transfers_total",
        COUNTER,
        "Transfers of a bounded counter's shares that this region has made.",
        |scrape, out| out.value(&[], scrape.region.metrics().share_transfers.get()),
    ),
    metric(
        "tombolo_allowances_exhausted_total",
        COUNTER,
        "Decrements that got 409 allowance_exhausted.",
        |scrape, out| out.value(&[], scrape.region.metrics().allowances_exhausted.get()),
    ),
    metric(
        "tombolo_oversold_items",
        GAUGE,
        "Bounded counters that are below their floors, because a share was spent twice.",
        |scrape, out| out.value(&[], scrape.region.deficits().count),
    ),
    metric(
        "tombolo_version_vector_entries",
        GAUGE,
        "Entries of the region's version vector. Each incarnation that writes adds one or two. The limit is 1,024.",
        |scrape, out| out.value(&[], scrape.region.view().vector().len()),
    ),
    metric(
        "tombolo_uncollected_changes",
        GAUGE,
        "Changes newer than the tombstone purge horizon. The region still keeps their tombstones.",
        |scrape, out| out.value(&[], scrape.region.view().uncollected_changes()),
    ),
    metric(
        "tombolo_items_forgotten_total",
        COUNTER,
        "Deleted and expired items purged from the state file once no region needs them.",
        |scrape, out| out.value(&[], scrape.region.metrics().items_collected.get()),
    ),
    metric(
        "tombolo_held_back_bytes",
        GAUGE,
        "Size of the received changes that wait for their dependencies.",
        |scrape, out| out.value(&[], scrape.region.metrics().held_back_bytes.get()),
    ),
    metric(
        "tombolo_set_aside_changes",
        GAUGE,
        "Remote changes that are quarantined because they could not be applied.",
        |scrape, out| out.value(&[], scrape.region.view().exceptions().len()),
    ),
    metric(
        "tombolo_verify_spans_compared_total",
        COUNTER,
        "Key ranges compared with a peer at this region's request.",
        |scrape, out| out.value(&[], scrape.region.metrics().spans_compared.get()),
    ),
    metric(
        "tombolo_items_repaired_total",
        COUNTER,
        "Items that changed when this region merged a peer's state.",
        |scrape, out| out.value(&[], scrape.region.metrics().states_joined.get()),
    ),
    metric(
        "tombolo_states_refused_total",
        COUNTER,
        "Item states from peers that this region refused as invalid.",
        |scrape, out| out.value(&[], scrape.region.metrics().states_refused.get()),
    ),
];
