//! These metrics describe CouchDB's clients.

use tombolo_region::metrics::{IntCounter, metrics};

metrics! {
    /// The instruments of the server below `/couch`.
    pub struct CouchMetrics {}

    section "Requests and traces" {
        /// Revisions below /couch, by action: read (fetched by id), written, or refused (in conflict, forbidden or
        /// not stored).
        IntCounter "tombolo_couch_revisions_total" =>
            read { action = "read" },
            written { action = "written" },
            refused { action = "refused" };
        /// Replicated revisions that were refused because they can never be stored. Their devices do not send them
        /// again. The log has their ids.
        IntCounter "tombolo_couch_unstorable_total" => unstorable;
    }

    section "The change feed" {
        /// Items that were scanned for the feeds, lists and counts below /couch.
        IntCounter "tombolo_couch_scanned_items_total" => scanned;
        /// Checkpoints of devices that this region has deleted after changes.checkpoint_retention_s without a use.
        IntCounter "tombolo_couch_checkpoints_expired_total" => checkpoints_expired;
    }
}
