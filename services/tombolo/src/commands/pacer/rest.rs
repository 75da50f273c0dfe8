//! A bulk command on the REST API sends each request through its [`Pacer`], which learns the backlog from `GET /v1/backlog`.

use indicatif::ProgressBar;
use tombolo_bodies::backlog::{BacklogBody, BacklogEntryBody};

use super::Pacer;
use crate::cli::{ClientArgs, PacingArgs};
use crate::client::{CliClient, RestCall, RestTarget};
use crate::commands::CommandContext;
use crate::failure::CliError;

/// A pacer with its way to the region.
#[derive(Debug)]
pub(in crate::commands) struct RestPacer<'a> {
    pacer: Pacer,
    client: &'a CliClient,
    options: &'a ClientArgs,
    bar: ProgressBar,
}

impl<'a> RestPacer<'a> {
    pub(in crate::commands) fn new(
        cx: &'a CommandContext<'_>,
        arguments: PacingArgs,
        bar: &ProgressBar,
    ) -> Self {
        let pacer = Pacer::new(arguments);
        Self { pacer, client: &cx.client, options: cx.options, bar: bar.clone() }
    }

    /// Returns true if a request of `bytes` should be split.
    pub(in crate::commands) fn is_too_large(&self, bytes: usize) -> bool {
        self.pacer.is_too_large(bytes)
    }

    /// Calls `write` once there is room for `bytes`. It must compute its TTLs itself, because the wait takes time.
    pub(in crate::commands) fn send<T>(
        &self,
        bytes: usize,
        write: impl FnOnce() -> Result<T, CliError>,
    ) -> Result<T, CliError> {
        let admitted = self.pacer.admit(bytes, &self.bar, || self.read_backlog());
        // An earlier release has no such call. The write itself meets any other failure, and reports it.
        if matches!(&admitted, Err(CliError::Refused(problem)) if problem.is_final()) {
            self.pacer.turn_off();
        }
        let written = write();
        if let (Ok(Some(permit)), Err(_)) = (admitted, &written) {
            permit.cancel();
        }
        written
    }

    fn read_backlog(&self) -> Result<Vec<BacklogEntryBody>, CliError> {
        // The call is outside the session, so that its token cannot replace that of a concurrent write.
        let call = RestCall::new("GET", &self.options.url, RestTarget::at("/v1/backlog"))
            .in_space(self.options.space().unwrap_or_default())
            .headers(self.client.session().header().into_iter().collect());
        let BacklogBody { backlog } = self.client.send(call)?.read()?;
        Ok(backlog)
    }
}
