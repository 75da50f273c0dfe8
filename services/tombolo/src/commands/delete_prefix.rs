//! `tombolo delete --prefix` scans the keys with a prefix, and deletes each page of them with a batch.
//!
//! It keeps no position: a repeated command lists only the keys that are left. A key may also appear behind the scan, so
//! the command succeeds only after a pass that finds nothing to delete.

use std::thread;

use indicatif::ProgressBar;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use tombolo_bodies::items::BatchResultBody;
use tombolo_bodies::tables::{StrategyBody, TableBody};
use tombolo_datatypes::DataType;
use tombolo_findings::format::counted;

use super::pacer::RestPacer;
use super::pages::Paginator;
use super::retry::with_retries;
use super::scan::PAGE_ITEMS;
use super::{CommandContext, question, tables};
use crate::cli::{Delete, OutputFormat};
use crate::client::{ProblemReply, RestCall, RestTarget};
use crate::failure::CliError;
use crate::output::{print_note, progress};

/// If this many passes all find items, somebody still writes them.
const PASSES_MAX: usize = 3;
/// The most refused keys that are named. A table may refuse all its keys for one reason.
const NAMED_MAX: u64 = 10;

pub(super) fn run(
    cx: &mut CommandContext<'_>,
    arguments: &Delete,
    prefix: &str,
) -> Result<(), CliError> {
    let must_ask = !arguments.yes && !arguments.dry_run;
    if must_ask && !question::has_person() {
        let detail = "delete --prefix needs --yes outside a terminal; --dry-run counts the items";
        return Err(CliError::Usage { detail: detail.to_owned() });
    }
    let table = tables::fetch(cx, &arguments.table)?;
    let list = RestTarget::table(&arguments.table).segment("items").with("prefix", prefix);
    if must_ask {
        let items = question::count_items(cx, list.clone());
        let name = &arguments.table;
        let question =
            format!("Delete {items} with the prefix {prefix:?} from {name:?}, in every region?");
        if !question::ask(&question)? {
            return Err(CliError::NotConfirmed);
        }
    }
    let bar = progress(None);
    let pacer = RestPacer::new(cx, arguments.pacing.unless(arguments.dry_run), &bar);
    let mut deletion = Deletion { cx, arguments, table, pacer, bar, counts: Counts::default() };
    let result = deletion.all(list);
    deletion.bar.finish_and_clear();
    let summary = deletion.counts.summary(cx.printer.format, arguments.dry_run);
    let printed = cx.printer.line(&summary).map_err(CliError::Output);
    result.and(printed)
}

/// An item of a scan without values.
#[derive(Debug, Deserialize)]
struct ListedKey {
    key: String,
    version: Option<String>,
}

/// The outcomes of the entries so far.
#[derive(Debug, Default)]
struct Counts {
    deleted: u64,
    /// The items that have changed since the scan.
    changed: u64,
    refused: u64,
}

impl Counts {
    fn summary(&self, format: OutputFormat, is_dry_run: bool) -> String {
        let Self { deleted, refused, .. } = *self;
        match format {
            OutputFormat::Json => {
                json!({"deleted": deleted, "refused": refused, "dry_run": is_dry_run}).to_string()
            }
            OutputFormat::Table if is_dry_run => {
                format!("{} would be deleted", counted(deleted, "item"))
            }
            OutputFormat::Table => format!("{} deleted", counted(deleted, "item")),
        }
    }
}

struct Deletion<'a> {
    cx: &'a CommandContext<'a>,
    arguments: &'a Delete,
    table: TableBody,
    pacer: RestPacer<'a>,
    bar: ProgressBar,
    counts: Counts,
}

impl Deletion<'_> {
    /// Deletes the items of `list`, until none is left.
    fn all(&mut self, list: RestTarget) -> Result<(), CliError> {
        let mut keys = list.with("keys_only", "true");
        // A follower may lack the newest keys.
        if matches!(self.table.strategy, StrategyBody::LeaderFollower { .. }) {
            keys = keys.with("consistency", "strong");
        }
        for _ in 0..PASSES_MAX {
            let found_before = self.counts.deleted + self.counts.changed;
            self.pass(keys.clone())?;
            if let refused @ 1.. = self.counts.refused {
                return Err(CliError::DeletionsRefused { items: counted(refused, "item") });
            }
            if self.arguments.dry_run || self.counts.deleted + self.counts.changed == found_before {
                return Ok(());
            }
        }
        Err(CliError::PrefixInUse)
    }

    fn pass(&mut self, keys: RestTarget) -> Result<(), CliError> {
        let CommandContext { client, options, printer } = self.cx;
        let mut pages = Paginator::new(keys, PAGE_ITEMS, None);
        while let Some(page) = patiently(|| pages.next_page(client, &options.url))? {
            let entries = page.iter().map(|item| self.entry(item));
            self.delete(entries.collect::<Result<_, _>>()?)?;
            self.bar.set_message(self.counts.summary(printer.format, self.arguments.dry_run));
            self.bar.tick();
        }
        Ok(())
    }

    /// Returns the entry of a batch that deletes a listed item.
    fn entry(&self, item: &RawValue) -> Result<Value, CliError> {
        let ListedKey { key, version } = serde_json::from_str(item.get()).map_err(|error| {
            CliError::BadResponse { url: "the scan".to_owned(), detail: error.to_string() }
        })?;
        let mut entry = json!({"table": self.arguments.table, "key": key, "delete": true});
        // Without its version, only a document's winning revision is deleted, and a loser takes its place.
        if self.table.r#type.parse().is_ok_and(DataType::is_synced) {
            entry["if_match"] = version.into();
        }
        Ok(entry)
    }

    /// Sends `entries`. A batch that is too large for the link or for the region's limits is halved.
    fn delete(&mut self, mut entries: Vec<Value>) -> Result<(), CliError> {
        if entries.is_empty() {
            return Ok(());
        }
        let can_halve = entries.len() > 1;
        if !(can_halve && self.pacer.is_too_large(body(&entries).len())) {
            match patiently(|| self.attempt(&mut entries)) {
                Err(CliError::Refused(problem)) if can_halve && problem.is_final() => {}
                result => return result,
            }
        }
        let second = entries.split_off(entries.len() / 2);
        self.delete(entries)?;
        self.delete(second)
    }

    /// Sends `entries` once, and removes those whose outcome it has counted. Fails if any remain.
    fn attempt(&mut self, entries: &mut Vec<Value>) -> Result<(), CliError> {
        let Delete { dry_run, writing, .. } = self.arguments;
        let batch = RestTarget::batch(*dry_run).with_all(&writing.parameters());
        let body = body(entries);
        let bytes = body.len();
        let call = RestCall::new("POST", &self.cx.options.url, batch).json(body);
        let reply = self.pacer.send(bytes, || self.cx.client.send(call))?;
        let results = reply.items(entries.len())?;
        let mut remaining = Ok(());
        for (entry, result) in core::mem::take(entries).into_iter().zip(results) {
            let BatchResultBody { status } = reply.parse(result.get())?;
            if (200..300).contains(&status) {
                self.counts.deleted += 1;
                continue;
            }
            let problem = ProblemReply::read(status, result.get().into());
            match problem.code() {
                Some("no_such_item") => {}
                Some("version_mismatch") => self.counts.changed += 1,
                _ if problem.is_final() => self.count_refusal(&entry, &problem),
                _ => {
                    remaining = remaining.and(Err(CliError::Refused(problem)));
                    entries.push(entry);
                }
            }
        }
        remaining
    }

    fn count_refusal(&mut self, entry: &Value, problem: &ProblemReply) {
        self.counts.refused += 1;
        if self.counts.refused <= NAMED_MAX {
            let key = entry["key"].as_str().unwrap_or_default();
            self.bar.suspend(|| print_note(&format!("key {key:?}: {problem}")));
        }
    }
}

fn body(entries: &[Value]) -> String {
    json!({"writes": entries}).to_string()
}

/// Repeats `call` while the region is overloaded, or a leader moves.
fn patiently<T>(call: impl FnMut() -> Result<T, CliError>) -> Result<T, CliError> {
    with_retries(call, |pause| {
        thread::park_timeout(pause);
        true
    })
}
