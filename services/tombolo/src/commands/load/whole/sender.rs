//! The region answers for each line, but a user counts items, and one list may have a thousand lines.
//!
//! So a lane sums up consecutive lines of a key. The item counts as written only if none of them has failed.

use std::sync::mpsc::Receiver;

use serde_json::{Value, json};
use tombolo_bodies::whole::{ImportBody, ImportResultBody};
use tombolo_datatypes::JsonText;
use tombolo_files::TextPosition;

use crate::cli::Put;
use crate::client::{Address, CliClient, ProblemReply, RestCall, RestTarget};
use crate::commands::item_row::ListedItem;
use crate::commands::load::existing::{ExistingItems, SkippedItem};
use crate::commands::load::progress::LoadProgress;
use crate::commands::load::writer::ItemOutcome;
use crate::commands::pacer::RestPacer;
use crate::commands::retry::with_retries;
use crate::failure::CliError;

/// The lines of one request.
#[derive(Default)]
pub(super) struct LineBatch {
    /// The place and the key of each line.
    pub(super) lines: Vec<(TextPosition, String)>,
    /// The lines, with commas between them.
    pub(super) text: String,
}

/// The sender that all lanes of a load share.
pub(super) struct LineSender<'a> {
    pub(super) client: &'a CliClient,
    pub(super) url: &'a Address,
    pub(super) arguments: &'a Put,
    /// The table's definition, if the region must only check the lines.
    pub(super) dry_run: Option<&'a Value>,
    pub(super) existing: ExistingItems<'a>,
    pub(super) pacer: RestPacer<'a>,
    pub(super) progress: &'a LoadProgress,
}

/// The item whose lines a lane is sending.
#[derive(Default)]
struct OpenItem {
    key: String,
    /// The outcome so far, or `None` once a failure has been counted.
    outcome: Option<ItemOutcome>,
}

impl LineBatch {
    pub(super) fn add(&mut self, at: TextPosition, key: String, text: &str) {
        self.text.extend([if self.lines.is_empty() { "" } else { "," }, text]);
        self.lines.push((at, key));
    }

    /// Returns the values that the region has skipped. It skips other lines only if the item holds them already.
    fn skipped(&self, results: &[ImportResultBody]) -> Result<Vec<SkippedItem>, CliError> {
        let is_skipped =
            |result: &ImportResultBody| matches!(outcome_of(result), Ok(ItemOutcome::Skipped));
        if !results.iter().any(is_skipped) {
            return Ok(Vec::new());
        }
        let array = format!("[{}]", self.text);
        let lines: Vec<ListedItem<'_>> = serde_json::from_str(&array)
            .map_err(|error| CliError::Input { what: "a line".to_owned(), source: error.into() })?;
        let skipped = lines.into_iter().zip(results).filter(|(_, result)| is_skipped(result));
        let values = skipped.filter_map(|(line, _)| {
            let value = JsonText::from_checked(line.value?.get());
            Some(SkippedItem { key: line.key, value, floor: line.floor })
        });
        Ok(values.collect())
    }
}

impl LineSender<'_> {
    /// Sends the batches of one lane in order, and counts their items.
    pub(super) fn send_all(&self, batches: Receiver<LineBatch>) {
        let mut item = OpenItem::default();
        for batch in batches {
            let answer = (!self.progress.is_stopped()).then(|| self.send(&batch));
            for (nth, (at, key)) in batch.lines.into_iter().enumerate() {
                if key != item.key {
                    self.count(&item);
                    self.progress.count_read();
                    item = OpenItem { key, outcome: Some(ItemOutcome::Skipped) };
                }
                let Some(earlier) = item.outcome.take() else { continue };
                match &answer {
                    Some(Ok(results)) => match outcome_of(&results[nth]) {
                        Ok(outcome) if earlier == ItemOutcome::Skipped => {
                            item.outcome = Some(outcome);
                        }
                        Ok(_) => item.outcome = Some(earlier),
                        Err(failure) => self.progress.failed(at, &failure),
                    },
                    Some(Err(failure)) if !self.progress.is_stopped() => {
                        self.progress.failed(at, failure);
                    }
                    _ => self.progress.count_abandoned(at),
                }
            }
        }
        self.count(&item);
    }

    fn count(&self, item: &OpenItem) {
        if let Some(outcome) = item.outcome {
            self.progress.wrote_key(&item.key, outcome);
        }
    }

    /// Returns the result of each line, and names the skipped values that the table lacks.
    fn send(&self, batch: &LineBatch) -> Result<Vec<ImportResultBody>, CliError> {
        let Put { table, writing, .. } = self.arguments;
        let target = RestTarget::table(table).segment("import").with_all(&writing.parameters());
        let attempt = || {
            let body = format!(r#"{{"dry_run":{},"lines":[{}]}}"#, json!(self.dry_run), batch.text);
            let call = RestCall::new("POST", self.url, target.clone()).json(body);
            self.pacer.send(batch.text.len(), || self.client.send(call))
        };
        let reply = with_retries(attempt, |pause| self.progress.continues_after(pause))?;
        let ImportBody { results } = reply.read()?;
        if results.len() != batch.lines.len() {
            let detail = format!("expected {} results, found {}", batch.lines.len(), results.len());
            return Err(CliError::BadResponse { url: "the import".to_owned(), detail });
        }
        self.existing.compare(&batch.skipped(&results)?);
        Ok(results)
    }
}

pub(in crate::commands::load) fn outcome_of(
    result: &ImportResultBody,
) -> Result<ItemOutcome, CliError> {
    match (result.status, &result.code) {
        (200, None) => Ok(ItemOutcome::Replaced),
        (201, None) => Ok(ItemOutcome::Created),
        (304, None) => Ok(ItemOutcome::Skipped),
        (410, None) => Ok(ItemOutcome::Expired),
        (status, _) => {
            Err(CliError::Refused(ProblemReply::read(status, json!(result).to_string().into())))
        }
    }
}
