//! A process hands its open region to the world.

use core::fmt::Debug;
use std::sync::Arc;

use crate::api::SimulatedApi;

/// An open region, with its API and the observer of its commits.
#[derive(Debug)]
pub(crate) struct OpenedRegion {
    pub(crate) region: tombolo_region::Region,
    pub(crate) api: Arc<SimulatedApi>,
    /// Keeps the observer alive. The region reports every group to it.
    pub(crate) _observer: Arc<dyn Debug + Send + Sync>,
}
