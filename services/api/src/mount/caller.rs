//! A caller is an admitted client. It outlives its request, so that a stream or a socket can hold it.

use core::fmt;

use tokio::sync::watch;
use tombolo_actors::{Client, ClientContext, Region, SubmitError};
use tombolo_replication::access::Grant;

use super::Refusal;
use crate::problem::Problem;

/// A client of a mount, with its grant and its session.
#[derive(Clone)]
pub struct Caller {
    pub(super) region: Region,
    pub(super) context: ClientContext,
    pub(super) is_stopping: watch::Receiver<bool>,
}

impl Caller {
    /// Returns the region. What is read from it directly must be checked against [`Self::grant`].
    pub fn region(&self) -> &Region {
        &self.region
    }

    /// Returns what the caller may do.
    pub fn grant(&self) -> &Grant {
        self.context.grant()
    }

    /// Returns a client that continues the caller's session.
    pub fn client(&mut self) -> Client<'_> {
        Client::new(&self.region, &mut self.context)
    }

    /// Fails once the server stops.
    pub fn check_running(&self) -> Result<(), Refusal> {
        if *self.is_stopping.borrow() { Err(stopping()) } else { Ok(()) }
    }

    /// Waits until the server stops.
    pub async fn stopped(&self) -> Refusal {
        // A dropped sender means that the server has stopped.
        self.is_stopping.clone().wait_for(|is_stopping| *is_stopping).await.ok();
        stopping()
    }
}

pub(super) fn stopping() -> Refusal {
    Problem::from(SubmitError::Stopping).into()
}

/// It leaves out the region.
impl fmt::Debug for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Caller").field("context", &self.context).finish_non_exhaustive()
    }
}
