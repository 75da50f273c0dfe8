//! `[replication]` controls the links between regions.

use std::time::Duration;

use super::section::{range, section};

section! {
    /// The replication of changes between regions.
    "replication" Replication {
        /// The interval of progress reports to each peer. Idle links skip some.
        "heartbeat_ms" heartbeat: Duration [Milliseconds] = Duration::from_millis(100),
            range(10, 10_000);
        /// How long a peer may send nothing before its circuit breaker opens.
        "silence_ms_max" silence_max: Duration [Milliseconds] = Duration::from_secs(1),
            range(100, 600_000);
        /// The timeout for connecting to a peer.
        "dial_timeout_ms" dial_timeout: Duration [Milliseconds] = Duration::from_secs(2),
            range(50, 60_000);
        /// The first delay before reconnecting to a peer after a failure. It doubles with each failure, with
        /// jitter.
        "backoff_ms_min" backoff_min: Duration [Milliseconds] = Duration::from_millis(50),
            range(1, 60_000);
        /// The longest delay before reconnecting to a peer. A connection also counts as failed if the peer
        /// refuses its data and closes it within this time.
        "backoff_ms_max" backoff_max: Duration [Milliseconds] = Duration::from_secs(5),
            range(10, 600_000);
        /// The target size of a batch of changes, before compression. One large change may exceed it.
        "batch_bytes" batch_bytes: usize [Bytes] = 256 << 10, range(4 << 10, 16 << 20);
        /// The maximum number of unacknowledged bytes in flight to one peer. It applies separately to each
        /// incarnation (writer id) of this region.
        "window_bytes_max" window_bytes_max: usize [Bytes] = 8 << 20, range(4 << 10, 1 << 30);
        // The minimum fits the lists of comparisons and state transfers: a mebibyte at a time, plus keys.
        /// The largest frame accepted from a peer, after decompression. A larger one closes the connection.
        "frame_bytes_max" frame_bytes_max: usize [Bytes] = 24 << 20, range(2 << 20, 256 << 20);
        /// The memory for received changes that wait for earlier ones. When it is full, those furthest
        /// ahead are
        /// dropped and requested again.
        "held_back_bytes_max" held_back_bytes_max: usize [Bytes] = 256 << 20,
            range(64 << 10, 16 << 30);
        /// The disk space for the changes that the cluster makes during this region's state transfer. If they
        /// outgrow it and the peers' journals, the region copies the state again.
        "spool_bytes_max" spool_bytes_max: u64 [Bytes] = 64 << 30, range(64 << 10, 16 << 40);
        /// The zstd level at which batches are compressed.
        "compression_level" compression_level: i32 [None] = 1, range(1, 19);
        /// How long a starting region waits for all peers to report which of its changes they have. After
        /// that, it writes under a new incarnation (writer id).
        "identity_check_ms" identity_check: Duration [Milliseconds] = Duration::from_secs(2),
            range(100, 600_000);
        /// How long a new table definition waits for all regions to confirm it.
        "definition_timeout_ms" definition_timeout: Duration [Milliseconds] =
            Duration::from_secs(5), range(100, 600_000);
        /// The maximum number of forwarded requests in flight with each peer, in each direction. Further
        /// ones are not
        /// forwarded.
        "forwards_in_flight_max" forwards_in_flight_max: usize [Count] = 256, range(1, 65_536);
        /// The timeout for a peer's answer to a forwarded request, in addition to the request's own wait.
        "forward_timeout_ms" forward_timeout: Duration [Milliseconds] = Duration::from_secs(3),
            range(50, 600_000);
        /// The maximum number of incoming connections that have not completed the handshake.
        "unauthenticated_connections_max" unauthenticated_connections_max: usize [Count] = 64,
            range(1, 65_536);
        /// The timeout for the handshake of a new connection.
        "hello_timeout_ms" hello_timeout: Duration [Milliseconds] = Duration::from_secs(5),
            range(100, 60_000);
    }
}
