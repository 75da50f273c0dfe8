//! These metrics describe the journal, the overlay, the change feed, and the engines that read items.

use tombolo_region::Region;
use tombolo_region::metrics::Page;

pub(crate) fn report_redis_sizes(region: &Region, page: &mut Page) {
    let sizes = region.redis_cache().sizes();
    let out = page.section("Redis clients");
    out.gauge("tombolo_redis_keys", "Keys in all Redis tables.")
        .value(&[], sizes.iter().map(|size| size.totals.keys).sum::<u64>());
    out.gauge("tombolo_redis_data_bytes", "Size of those keys, as bytes_max counts it.")
        .value(&[], sizes.iter().map(|size| size.totals.bytes).sum::<u64>());
    #[expect(clippy::cast_precision_loss, reason = "a ratio needs few digits")]
    let fills = sizes.iter().filter_map(|size| {
        Some(size.totals.bytes as f64 / size.table.shape.schema.bytes_max? as f64)
    });
    out.gauge(
        "tombolo_redis_cache_fill_ratio",
        "Share of its bytes_max that the fullest cache uses.",
    )
    .float(&[], fills.fold(0.0, f64::max));
}

pub(crate) fn report_storage(region: &Region, page: &mut Page) {
    let view = region.data().view();
    let out = page.section("Storage and changes");
    out.gauge(
        "tombolo_journal_kept_bytes",
        "Disk space of the journal's segments, including their unused space.",
    )
    .value(&[], region.maintenance().journal().retained_bytes());
    out.gauge(
        "tombolo_journal_limit_bytes",
        "The setting journal.journal_bytes_max. Above it the journal drops segments that peers still need.",
    )
    .value(&[], region.settings().journal.journal_bytes_max);
    out.gauge(
        "tombolo_storage_full",
        "1 while the disk is full and writes get 507 storage_full, else 0.",
    )
    .value(&[], region.health().is_storage_full());
    out.gauge(
        "tombolo_overlay_bytes",
        "Estimated memory of the changes that are not yet in the state file.",
    )
    .value(&[], view.overlay_bytes());
    out.gauge(
        "tombolo_overlay_layers",
        "In-memory layers of changes not yet in the state file, including the active one.",
    )
    .value(&[], view.overlay_layers());
    out.gauge("tombolo_state_runs", "Sorted runs that wait in the state file to be merged.")
        .value(&[], view.state_runs());
    let collections = view.collection_use();
    out.gauge("tombolo_collection_cache_bytes", "Estimated memory of the decoded large items. Those in use may exceed overlay.collections_bytes_max.").value(&[], collections.bytes);
    out.counter(
        "tombolo_collection_loads_total",
        "Large items that were read whole from the state.",
    )
    .value(&[], collections.loads);
    out.counter(
        "tombolo_collection_evictions_total",
        "Large items that left their cache for lack of room.",
    )
    .value(&[], collections.evictions);
    out.counter(
        "tombolo_collection_pages_written_total",
        "Pages of large items that were written to the state.",
    )
    .value(&[], collections.pages_written);
    let reads = out.counter(
        "tombolo_database_reads_total",
        "Statements that read the state in a database, by thread: background, or serving, where clients or peers wait.",
    );
    reads.value(&[("thread", "background")], view.database_reads().background);
    reads.value(&[("thread", "serving")], view.database_reads().inline);
    out.gauge(
        "tombolo_building_indexes",
        "Indexes that this region is still building. Their queries get 503 index_building.",
    )
    .value(&[], view.index_builds().count());
    let unread =
        view.index_builds().filter_map(|build| Some(build.items_total? - build.items_done));
    out.gauge("tombolo_unindexed_items", "Items that index builds have counted and not yet read.")
        .value(&[], unread.sum::<u64>());
    out.gauge(
        "tombolo_oversold_items",
        "Bounded counters that are below their floors, because a share was spent twice.",
    )
    .value(&[], region.escrow().deficits().count);
    out.gauge(
        "tombolo_recent_anomalies",
        "Doubled writes and early expiries that the region has found within `requests.idempotency_ttl_s`.",
    )
    .value(&[], region.anomalies().iter().filter(|it| region.health().is_recent(it)).count());
    out.gauge(
        "tombolo_version_vector_entries",
        "Entries of the region's version vector. Each incarnation that writes adds one or two. The limit is 1,024.",
    )
    .value(&[], view.vector().len());
    out.gauge(
        "tombolo_uncollected_changes",
        "Changes newer than the tombstone purge horizon. The region still keeps their tombstones.",
    )
    .value(&[], view.uncollected_changes());
    out.gauge(
        "tombolo_set_aside_changes",
        "Remote changes that are quarantined because they could not be applied.",
    )
    .value(&[], view.exceptions().len());
}

pub(crate) fn report_feed(region: &Region, page: &mut Page) {
    let out = page.section("The change feed");
    out.gauge(
        "tombolo_feed_reach_seconds",
        "Age of the oldest position from which the change feed continues. It stays below changes.retention_s if changes.bytes_max ends first.",
    )
    .value(&[], region.feed().extent().reach.as_secs());
    out.gauge(
        "tombolo_feed_streams",
        "Open streams of the change feed, and its requests that wait for an entry. The limit is changes.streams_max.",
    )
    .value(&[], region.feed().consumers());
    out.counter(
        "tombolo_feed_read_bytes_total",
        "Bytes of the journal that were read for the change feed and for /couch.",
    )
    .value(&[], region.feed().read_bytes());
}

pub(crate) fn report_engines(region: &Region, page: &mut Page) {
    region.resolvers().metrics().report(page);
    let out = page.section("Custom resolvers");
    out.gauge(
        "tombolo_resolver_failing_items",
        "Items that were read and have no merged value, because their function fails. It counts up to 100.",
    )
    .value(&[], region.resolvers().failures().len());

    region.texts().metrics().report(page);
    let out = page.section("Texts");
    out.gauge(
        "tombolo_text_cache_bytes",
        "The estimated memory of the texts that are cached for reads and edits.",
    )
    .value(&[], region.texts().cache_bytes());
}
