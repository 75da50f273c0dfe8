//! `session` shows all that the session has written and read. It orders the session's writes as well.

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
