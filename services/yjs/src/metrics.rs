//! These metrics describe shared editing.

use tombolo_actors::metrics::{IntCounter, UintGauge, metrics};

metrics! {
    /// The instruments of the y-websocket server.
    pub(crate) struct YjsMetrics {}

    section "Shared editing" {
        /// Documents that are open for y-websocket.
        UintGauge "tombolo_yjs_rooms" => rooms;
        /// Editors that are connected with y-websocket.
        UintGauge "tombolo_yjs_sockets" => sockets;
        /// Memory of rooms and of editors' messages.
        UintGauge "tombolo_yjs_memory_bytes" => memory_bytes;
        /// Updates that editors have sent.
        IntCounter "tombolo_yjs_updates_total" => updates;
        /// Writes that stored editors' updates.
        IntCounter "tombolo_yjs_writes_total" => writes;
        /// Editors' sockets that the region closed, by cause: invalid, denied, slow or unavailable.
        IntCounter "tombolo_yjs_closed_total" =>
            closed_invalid { cause = "invalid" },
            closed_denied { cause = "denied" },
            closed_slow { cause = "slow" },
            closed_unavailable { cause = "unavailable" };
    }
}
