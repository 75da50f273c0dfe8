//! These metrics describe shared editing.

use tombolo_region::metrics::{IntCounter, UintGauge, metrics};

metrics! {
    /// The instruments of the servers for editors.
    pub(crate) struct YjsMetrics {}

    section "Shared editing" {
        /// Documents that are open for editors.
        UintGauge "tombolo_yjs_rooms" => rooms;
        /// Sockets of editors, at /yjs and /hocuspocus.
        UintGauge "tombolo_yjs_sockets" => sockets;
        /// Sockets at /hocuspocus that have not opened a document yet.
        UintGauge "tombolo_yjs_anonymous_sockets" => anonymous_sockets;
        /// Memory of rooms and of editors' messages.
        UintGauge "tombolo_yjs_memory_bytes" => memory_bytes;
        /// Updates that editors have sent.
        IntCounter "tombolo_yjs_updates_total" => updates;
        /// Writes that stored editors' updates.
        IntCounter "tombolo_yjs_writes_total" => writes;
        /// Editors' sockets, or single documents of one, that the region closed, by cause: invalid, denied, slow or unavailable.
        IntCounter "tombolo_yjs_closed_total" =>
            closed_invalid { cause = "invalid" },
            closed_denied { cause = "denied" },
            closed_slow { cause = "slow" },
            closed_unavailable { cause = "unavailable" };
    }
}
