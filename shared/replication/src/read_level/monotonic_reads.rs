//! `monotonic_reads` never returns an older state than the session has read.

use tombolo_causality::{Session, VersionVector};

use super::ReadLevel;

pub(super) struct MonotonicReads;

impl ReadLevel for MonotonicReads {
    fn required(&self, session: &Session) -> VersionVector {
        session.read().clone()
    }
}
