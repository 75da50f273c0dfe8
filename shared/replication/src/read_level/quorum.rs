//! `quorum` shows all that R regions hold. R is a majority unless the table has its own.

use super::{ReadLevel, Source};
use crate::{Strategy, majority};

pub(super) struct QuorumRead;

impl ReadLevel for QuorumRead {
    fn source(&self, strategy: Strategy, members: usize) -> Source {
        Source::Quorum(match strategy {
            Strategy::Quorum(quorum) => quorum.among(members).r,
            Strategy::MultiLeader | Strategy::LeaderFollower(_) => majority(members),
        })
    }
}
