//! The announcer reports this region's quarantined changes to a peer.

use tombolo_protocol::Frame;
use tombolo_storage::View;

/// Tracks the announcements on one connection. Each must precede any vector that covers its changes.
#[derive(Debug, Default)]
pub(crate) struct Naming {
    /// The number of changes announced. The quarantine only grows.
    named: usize,
}

impl Naming {
    /// Returns the frame to send before the vector of `view`, if the quarantine has grown.
    pub(crate) fn due(&mut self, view: &View) -> Option<Frame> {
        let exceptions = view.exceptions();
        if exceptions.len() == self.named {
            return None;
        }
        self.named = exceptions.len();
        Some(all(view))
    }
}

/// Returns a frame that lists all quarantined changes in `view`.
pub(crate) fn all(view: &View) -> Frame {
    Frame::SetAside { dots: view.exceptions().dots().collect() }
}
