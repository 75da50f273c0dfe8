//! `eventual` returns the state that is visible in this region.

use super::ReadLevel;

pub(super) struct Eventual;

impl ReadLevel for Eventual {}
