//! `eventual` answers with whatever this region shows.

use super::ReadLevel;

pub(super) struct Eventual;

impl ReadLevel for Eventual {}
