//! `strong` is linearizable. The home answers, and it keeps the session's guarantees too.

use tombolo_causality::{Session, VersionVector};

use super::session::WholeSession;
use super::{ReadLevel, ReadSource};
use crate::Strategy;

pub(super) struct Strong;

impl ReadLevel for Strong {
    fn required(&self, session: &Session) -> VersionVector {
        WholeSession.required(session)
    }

    fn source(&self, _strategy: Strategy, _members: usize) -> ReadSource {
        ReadSource::Home
    }
}
