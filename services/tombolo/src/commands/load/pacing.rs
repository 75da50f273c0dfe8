//! A load sends each request through its [`Pacer`], which learns the backlog from `GET /v1/backlog`.

use indicatif::ProgressBar;
use tombolo_bodies::backlog::{BacklogBody, BacklogEntryBody};
use tombolo_files::FileItem;

use crate::cli::{ClientArgs, Put};
use crate::client::{CliClient, RestCall, RestTarget};
use crate::commands::CommandContext;
use crate::commands::pacer::Pacer;
use crate::failure::CliError;

/// The length of an entry without its table, key and value, rounded up.
const ENTRY_OVERHEAD_BYTES: usize = 96;

/// The pacer of a load, with its way to the region.
#[derive(Debug)]
pub(super) struct LoadPacer<'a> {
    pacer: Pacer,
    client: &'a CliClient,
    options: &'a ClientArgs,
    bar: ProgressBar,
}

impl<'a> LoadPacer<'a> {
    pub(super) fn new(cx: &'a CommandContext<'_>, arguments: &Put, bar: &ProgressBar) -> Self {
        let pacer = Pacer::new(arguments.loading.pacing);
        if arguments.loading.dry_run {
            pacer.turn_off();
        }
        Self { pacer, client: &cx.client, options: cx.options, bar: bar.clone() }
    }

    /// Returns true if `items` should take several requests.
    pub(super) fn must_split(&self, items: &[FileItem]) -> bool {
        items.len() > 1 && self.pacer.is_too_large(request_bytes(items))
    }

    /// Calls `write` once there is room for `bytes`. It must compute its TTLs itself, because the wait takes time.
    pub(super) fn send<T>(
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

/// Returns the size of a request that writes `items`.
pub(super) fn request_bytes(items: &[FileItem]) -> usize {
    let values = items.iter().flat_map(|item| item.content.values());
    let value_bytes: usize = values.map(|value| value.as_str().len()).sum();
    value_bytes + items.iter().map(|item| item.key.len() + ENTRY_OVERHEAD_BYTES).sum::<usize>()
}
