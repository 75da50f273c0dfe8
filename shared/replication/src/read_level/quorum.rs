//! `quorum` sees every change that R regions hold between them. R is a majority unless the table sets it.

use super::{ReadLevel, ReadSource};
use crate::{Strategy, majority};

pub(super) struct QuorumRead;

impl ReadLevel for QuorumRead {
    fn source(&self, strategy: Strategy, members: usize) -> ReadSource {
        ReadSource::Quorum(match strategy {
            Strategy::Quorum(quorum) => quorum.among(members).r,
            Strategy::MultiLeader | Strategy::LeaderFollower(_) => majority(members),
        })
    }
}
