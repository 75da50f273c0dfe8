//! A caller is an admitted client. It outlives its request, so that a stream or a socket can hold it.

use core::fmt;
use core::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;
use tombolo_actors::{Client, ClientContext, Region, SubmitError};
use tombolo_replication::access::Grant;

use super::Refusal;
use crate::access::credential::Credential;
use crate::problem::Problem;

/// The interval at which an idle caller's credential is checked.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A client of a mount, with its grant and its session.
#[derive(Clone)]
pub struct Caller {
    pub(super) region: Region,
    pub(super) context: ClientContext,
    pub(super) credential: Credential,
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

    /// Fails once the credential is revoked or has expired, or the server stops.
    pub async fn check(&self) -> Result<(), Refusal> {
        if *self.is_stopping.borrow() {
            return Err(stopping());
        }
        Ok(self.credential.check(&self.region).await?)
    }

    /// Waits until [`Self::check`] fails.
    pub async fn ended(&self) -> Refusal {
        let mut is_stopping = self.is_stopping.clone();
        loop {
            if let Err(refusal) = self.check().await {
                return refusal;
            }
            if timeout(CHECK_INTERVAL, is_stopping.wait_for(|it| *it)).await.is_ok() {
                return stopping();
            }
        }
    }
}

pub(super) fn stopping() -> Refusal {
    Problem::from(SubmitError::Stopping).into()
}

/// It leaves out the credential.
impl fmt::Debug for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Caller").field("context", &self.context).finish_non_exhaustive()
    }
}
