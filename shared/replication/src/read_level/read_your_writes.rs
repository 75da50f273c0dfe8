//! `read_your_writes` sees all writes of the session.

use tombolo_causality::{Session, VersionVector};

use super::ReadLevel;

pub(super) struct ReadYourWrites;

impl ReadLevel for ReadYourWrites {
    fn required(&self, session: &Session) -> VersionVector {
        session.written().clone()
    }
}
