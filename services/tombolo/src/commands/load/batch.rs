//! Writes the items of a batch with one request, and counts each outcome.
//!
//! Only the entries that found the region overloaded are repeated. A batch that is refused as a whole has
//! written nothing. It is halved until the refusal names one item, so a region's limits need not be known.
//! Single items, siblings, and all items for a release without batches go to the [`ItemWriter`].

use std::sync::atomic::{AtomicBool, Ordering};

use tombolo_bodies::items::BatchResultBody;
use tombolo_files::{FileItem, ItemContent, push_quoted};

use super::existing::{ExistingItems, SkippedItem};
use super::progress::LoadProgress;
use super::revisions::{RevisionWriter, is_revision};
use super::writer::{ItemOutcome, ItemWriter, WriteMode};
use crate::cli::TimeToLive;
use crate::client::{ProblemReply, RestCall, RestTarget};
use crate::commands::pacer::RestPacer;
use crate::commands::retry::with_retries;
use crate::failure::CliError;

/// The length of an entry without its table, key and value, rounded up.
const ENTRY_OVERHEAD_BYTES: usize = 96;

/// The writer that all threads of a load share.
#[derive(Debug)]
pub(super) struct BatchWriter<'a> {
    single: ItemWriter<'a>,
    existing: ExistingItems<'a>,
    pacer: RestPacer<'a>,
    progress: &'a LoadProgress,
    takes_batches: AtomicBool,
}

impl<'a> BatchWriter<'a> {
    pub(super) fn new(
        single: ItemWriter<'a>,
        existing: ExistingItems<'a>,
        pacer: RestPacer<'a>,
        progress: &'a LoadProgress,
    ) -> Self {
        // The regions agree on each global claim alone, so a batch of them would outlast its timeout.
        let are_claims = single.arguments.writing.global || single.mode == WriteMode::CreateBounded;
        let takes_batches = AtomicBool::new(!are_claims);
        Self { single, existing, pacer, progress, takes_batches }
    }

    /// Writes `items`, whose keys differ.
    pub(super) fn write(&self, mut items: Vec<FileItem>) {
        if items.len() > 1 && self.pacer.is_too_large(request_bytes(&items)) {
            return self.write_halves(items);
        }
        let revisions: Vec<_> = items.extract_if(.., |item| is_revision(item)).collect();
        RevisionWriter { single: &self.single, pacer: &self.pacer, progress: self.progress }
            .write(&revisions);
        let has_siblings = |item: &mut FileItem| matches!(item.content, ItemContent::Siblings(_));
        items.extract_if(.., has_siblings).for_each(|item| self.write_single(&item));
        if items.len() < 2
            || self.progress.is_stopped()
            || !self.takes_batches.load(Ordering::Relaxed)
        {
            return items.iter().for_each(|item| self.write_single(item));
        }
        let wait = |pause| self.progress.continues_after(pause);
        let attempt = || self.pacer.send(request_bytes(&items), || self.attempt(&mut items));
        let Err(failure) = with_retries(attempt, wait) else { return };
        match &failure {
            CliError::Refused(problem) if problem.is_of_older_release() => {
                self.takes_batches.store(false, Ordering::Relaxed);
                self.write(items);
            }
            CliError::Refused(problem) if problem.is_final() => self.write_halves(items),
            _ => {
                let mut places = items.iter().map(|item| item.at);
                places.next().inspect(|first| self.progress.failed(*first, &failure));
                places.for_each(|at| self.progress.count_abandoned(at));
            }
        }
    }

    fn write_halves(&self, mut items: Vec<FileItem>) {
        let second = items.split_off(items.len() / 2);
        self.write(items);
        self.write(second);
    }

    fn write_single(&self, item: &FileItem) {
        if self.progress.is_stopped() {
            return self.progress.count_abandoned(item.at);
        }
        let bytes = request_bytes(core::slice::from_ref(item));
        let attempt = || self.pacer.send(bytes, || self.single.write(item));
        match with_retries(attempt, |pause| self.progress.continues_after(pause)) {
            Ok(ItemOutcome::Skipped) => self.skip(core::slice::from_ref(item)),
            Ok(outcome) => self.progress.wrote(item, outcome),
            Err(failure) => self.progress.failed(item.at, &failure),
        }
    }

    /// Counts `items` as skipped, and names those that differ from the table's.
    fn skip(&self, items: &[FileItem]) {
        let mut skipped = Vec::new();
        for item in items {
            self.progress.wrote(item, ItemOutcome::Skipped);
            skipped.push(SkippedItem::new(item, self.single.mode));
        }
        self.existing.compare(&skipped);
    }

    /// Sends `items` once, and removes those whose outcome it has counted. Fails if any remain.
    fn attempt(&self, items: &mut Vec<FileItem>) -> Result<(), CliError> {
        self.skip_redundant(items)?;
        let body = self.body(items);
        if items.is_empty() {
            return Ok(());
        }
        let ItemWriter { client, url, arguments, .. } = self.single;
        let resource = RestTarget::batch(arguments.loading.dry_run);
        let resource = resource.with_all(&arguments.writing.parameters());
        let reply = client.send(RestCall::new("POST", url, resource).json(body))?;
        let results = reply.items(items.len())?.into_iter().map(|result| {
            let BatchResultBody { status } = reply.parse(result.get())?;
            Ok((status, result.get()))
        });
        let results = results.collect::<Result<Vec<_>, CliError>>()?;
        let mut remaining = Ok(());
        let mut skipped = Vec::new();
        for (item, (status, result)) in core::mem::take(items).into_iter().zip(results) {
            let problem = || CliError::Refused(ProblemReply::read(status, result.into()));
            match self.single.mode.outcome(status) {
                Some(ItemOutcome::Skipped) => skipped.push(item),
                Some(outcome) => self.progress.wrote(&item, outcome),
                None if matches!(status, 429 | 503) => {
                    remaining = remaining.and_then(|()| Err(problem()));
                    items.push(item);
                }
                None => self.progress.failed(item.at, &problem()),
            }
        }
        self.skip(&skipped);
        remaining
    }

    /// Removes and counts the items that would lose against the current values.
    fn skip_redundant(&self, items: &mut Vec<FileItem>) -> Result<(), CliError> {
        let ItemWriter { client, url, arguments, mode, .. } = self.single;
        if !matches!(mode, WriteMode::Exceed(_)) {
            return Ok(());
        }
        let keys = items.iter().map(|item| item.key.as_str());
        let reply = client.send(RestCall::read_items(url, &arguments.table, keys, &[]))?;
        let current = reply.items(items.len())?.into_iter().map(|item| reply.parse(item.get()));
        let mut current = current.collect::<Result<Vec<_>, _>>()?.into_iter();
        let is_redundant = |item: &mut FileItem| {
            current.next().flatten().is_some_and(|current| mode.prefers(&current, item))
        };
        self.skip(&items.extract_if(.., is_redundant).collect::<Vec<_>>());
        Ok(())
    }

    /// Builds the request from the items' own text. Removes and counts the items that have expired.
    fn body(&self, items: &mut Vec<FileItem>) -> String {
        let ItemWriter { arguments, mode, .. } = self.single;
        let head = self.single.entry_head();
        let (open, close) = match mode {
            WriteMode::CreateCounter => (",\"patch\":{\"increment\":", "}"),
            _ => (",\"put\":", ""),
        };
        let mut body =
            String::with_capacity(request_bytes(items) + items.len() * arguments.table.len());
        body.push_str("{\"writes\":[");
        let mut separator = "";
        items.retain(|item| {
            let Ok(ttl) = self.single.ttl(item) else {
                self.progress.wrote(item, ItemOutcome::Expired);
                return false;
            };
            body.extend([core::mem::replace(&mut separator, ","), &head]);
            push_quoted(&mut body, &item.key);
            body.extend([open, item.content.values()[0].as_str(), close]);
            match ttl {
                None => {}
                Some(TimeToLive::Unlimited) => body.push_str(",\"ttl_ms\":\"none\""),
                Some(TimeToLive::Millis(ms)) => body.extend([",\"ttl_ms\":", &ms.to_string()]),
            }
            body.push('}');
            true
        });
        body + "]}"
    }
}

/// Returns the size of a request that writes `items`.
pub(super) fn request_bytes(items: &[FileItem]) -> usize {
    let values = items.iter().flat_map(|item| item.content.values());
    let value_bytes: usize = values.map(|value| value.as_str().len()).sum();
    value_bytes + items.iter().map(|item| item.key.len() + ENTRY_OVERHEAD_BYTES).sum::<usize>()
}
