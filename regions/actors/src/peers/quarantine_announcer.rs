//! The announcer reports this region's quarantined changes to a peer.

use tombolo_protocol::Frame;
use tombolo_storage::View;

/// Tracks the announcements on one connection. Each must precede any vector that covers its changes.
#[derive(Debug, Default)]
pub(crate) struct QuarantineAnnouncer {
    /// The number of changes announced. The quarantine only grows.
    announced: usize,
}

impl QuarantineAnnouncer {
    /// Returns the frame to send before the vector of `view`, if the quarantine has grown.
    pub(crate) fn due(&mut self, view: &View) -> Option<Frame> {
        let exceptions = view.exceptions();
        if exceptions.len() == self.announced {
            return None;
        }
        self.announced = exceptions.len();
        Some(announcement(view))
    }
}

/// Returns a frame that lists all quarantined changes in `view`.
pub(crate) fn announcement(view: &View) -> Frame {
    Frame::Quarantined { dots: view.exceptions().dots().collect() }
}
