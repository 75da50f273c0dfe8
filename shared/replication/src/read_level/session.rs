//! `session` sees everything that the session has written or read. It also orders the session's writes.

use tombolo_causality::{Session, VersionVector};

use super::ReadLevel;

pub(super) struct WholeSession;

impl ReadLevel for WholeSession {
    fn required(&self, session: &Session) -> VersionVector {
        let mut required = session.read().clone();
        required.join(session.written());
        required
    }
}
