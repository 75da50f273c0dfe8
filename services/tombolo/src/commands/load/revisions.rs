//! A `PUT` would give a document of CouchDB a new revision, which conflicts with the one on every device.
//!
//! So a load pushes a dump's revisions as a replicator does: it asks which are missing, and sends those with
//! `new_edits=false`. That makes it safe to repeat, even after devices have edited the documents.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value, json};
use tombolo_files::{FileItem, ItemContent};

use super::batch::request_bytes;
use super::progress::LoadProgress;
use super::writer::{ItemOutcome, ItemWriter};
use crate::cli::Put;
use crate::client::{ProblemReply, RestCall, RestTarget};
use crate::commands::pacer::RestPacer;
use crate::commands::retry::with_retries;
use crate::failure::CliError;

pub(super) struct RevisionWriter<'a> {
    pub(super) single: &'a ItemWriter<'a>,
    pub(super) pacer: &'a RestPacer<'a>,
    pub(super) progress: &'a LoadProgress,
}

#[derive(Deserialize)]
struct NamedRevision {
    #[serde(rename = "_rev")]
    rev: String,
}

/// A row in the answer of `_bulk_docs`, which lists only refusals.
#[derive(Deserialize)]
struct RefusedRevision {
    id: String,
}

pub(super) fn is_revision(item: &FileItem) -> bool {
    matches!(item.content, ItemContent::Revision(_))
}

/// Refuses the options that replication lacks.
pub(super) fn check_options(arguments: &Put) -> Result<(), CliError> {
    let Put { ttl, writing, .. } = arguments;
    if ttl.is_none() && !writing.if_absent && writing.parameters().is_empty() {
        return Ok(());
    }
    let detail = "CouchDB's revisions cannot be loaded with --ttl, --if-absent, -w or --timeout-ms";
    Err(CliError::Usage { detail: detail.to_owned() })
}

impl RevisionWriter<'_> {
    /// Writes `items`, whose keys differ. A request that is refused as a whole is halved.
    pub(super) fn write(&self, items: &[FileItem]) {
        let Some((first, rest)) = items.split_first() else { return };
        if self.progress.is_stopped() {
            return items.iter().for_each(|item| self.progress.count_abandoned(item.at));
        }
        let attempt = || self.pacer.send(request_bytes(items), || self.push(items));
        match with_retries(attempt, |pause| self.progress.continues_after(pause)) {
            Ok(()) => {}
            Err(CliError::Refused(problem)) if problem.is_final() && !rest.is_empty() => {
                items.chunks(items.len().div_ceil(2)).for_each(|half| self.write(half));
            }
            Err(failure) => {
                self.progress.failed(first.at, &failure);
                self.write(rest);
            }
        }
    }

    /// Sends `items` once. It counts all their outcomes, or fails and counts none.
    fn push(&self, items: &[FileItem]) -> Result<(), CliError> {
        let missing = self.missing(items)?;
        let is_missing = |item: &&FileItem| missing.contains_key(&item.key);
        let documents: Vec<_> = items.iter().filter(is_missing).map(document).collect();
        let body = format!(r#"{{"new_edits":false,"docs":[{}]}}"#, documents.join(","));
        let call = if self.single.arguments.loading.dry_run {
            self.call("_bulk_docs_dry_run").read_only()
        } else {
            self.call("_bulk_docs")
        };
        let reply = self.single.client.send(call.json(body))?;
        let mut refusals = BTreeMap::new();
        for row in reply.read::<Vec<&RawValue>>()? {
            let RefusedRevision { id } = reply.parse(row.get())?;
            // A row has no status, and only final refusals get one.
            refusals.insert(id, CliError::Refused(ProblemReply::read(422, row.get().into())));
        }
        for item in items {
            match refusals.get(&item.key) {
                Some(refusal) => self.progress.failed(item.at, refusal),
                None if is_missing(&item) => self.progress.wrote(item, ItemOutcome::Created),
                None => self.progress.wrote(item, ItemOutcome::Skipped),
            }
        }
        Ok(())
    }

    /// Returns the keys of the items whose revisions the table may lack.
    fn missing(&self, items: &[FileItem]) -> Result<Map<String, Value>, CliError> {
        let mut offered = Map::new();
        for item in items {
            let NamedRevision { rev } = serde_json::from_str(document(item)).map_err(|error| {
                CliError::Input { what: "a revision".to_owned(), source: error.into() }
            })?;
            offered.insert(item.key.clone(), json!([rev]));
        }
        let call = self.call("_revs_diff").read_only().json(Value::from(offered).to_string());
        match self.single.client.send(call) {
            // A token may write without reading. Any other cause refuses the push too.
            Err(CliError::Refused(problem)) if problem.is_final() => {
                Ok(items.iter().map(|item| (item.key.clone(), Value::Null)).collect())
            }
            reply => reply?.read(),
        }
    }

    fn call(&self, name: &str) -> RestCall<'_> {
        let target = RestTarget::at("/couch").segment(&self.single.arguments.table).segment(name);
        RestCall::new("POST", self.single.url, target)
    }
}

fn document(item: &FileItem) -> &str {
    item.content.values()[0].as_str()
}
