//! `tombolo import --compare` names the keys that differ between the source and the target. It only reads.
//!
//! It scans the source and compares each page, and then scans the target for extra keys. It holds one page at a time.
//!
//! Exit 0 means that it is safe to switch. So it first waits for the writes that are under way to either server, and at
//! the end for the target's other regions.

mod page;
mod values;

use std::io::Write as _;
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use indicatif::ProgressBar;
use serde_json::json;
use tombolo_resp::{Bytes, Reply};

use self::page::{KeyDifference, differences};
use super::miss::about_key;
use super::replication::{MASTER_SILENCE_MAX, await_received, await_replicated};
use super::route::{DatabasePair, Route, ServerPair};
use super::scan::{KeyScan, missing_from};
use crate::cli::OutputFormat;
use crate::failure::CliError;
use crate::output::{LossyStdout, print_note, progress};

/// Each wait for replication. It lets an idle master ping its replica.
const COMPARE_WAIT_MAX: Duration = MASTER_SILENCE_MAX;

struct KeyComparison {
    servers: ServerPair,
    format: OutputFormat,
    bar: ProgressBar,
    compared: usize,
    differing: usize,
}

pub(super) fn run(route: &Route, format: OutputFormat) -> Result<(), CliError> {
    let mut servers = route.open()?;
    servers.print_warnings();
    let mut gaps = await_received(&mut servers.source, COMPARE_WAIT_MAX)?;
    gaps.extend(await_received(&mut servers.target, COMPARE_WAIT_MAX)?);
    for gap in &gaps {
        print_note(&gap.cause);
    }
    let pairs = route.used_pairs(&mut servers)?;
    let bar = progress(None);
    bar.enable_steady_tick(Duration::from_millis(100));
    let mut comparison = KeyComparison { servers, format, bar, compared: 0, differing: 0 };
    let ended = pairs.into_iter().try_for_each(|pair| comparison.compare_database(pair));
    let KeyComparison { mut servers, bar, compared, differing, .. } = comparison;
    bar.finish_and_clear();
    ended?;
    match format {
        OutputFormat::Json => {
            writeln!(LossyStdout, "{}", json!({"compared": compared, "differing": differing}))?;
        }
        OutputFormat::Table => writeln!(LossyStdout, "{compared} compared, {differing} differing")?,
    }
    let has_expiring_fields = route.note_expiring_fields(&servers.source.info);
    let unsafe_switch =
        |cause| CliError::ImportRefused { detail: format!("{cause}, so it is not safe to switch") };
    if differing > 0 {
        return Err(unsafe_switch("the target differs from the source"));
    }
    for gap in await_replicated(&mut servers.target, COMPARE_WAIT_MAX)? {
        print_note(&gap.cause);
        gaps.push(gap);
    }
    if !gaps.is_empty() {
        return Err(unsafe_switch("the keys are equal, but the writes named above are missing"));
    }
    if has_expiring_fields { Err(CliError::LeftOut) } else { Ok(()) }
}

impl KeyComparison {
    fn compare_database(&mut self, pair: DatabasePair) -> Result<(), CliError> {
        let selected = self.servers.target.connection.select(pair.to)?;
        let lacks_database = matches!(selected, Reply::Error(error) if error.starts_with("ERR"));
        let mut scan = KeyScan::new(pair.from);
        while let Some(names) = scan.next_page(&mut self.servers.source.connection)? {
            self.compared += names.len();
            if lacks_database {
                for name in &names {
                    self.print(pair, name, &KeyDifference::Missing)?;
                }
            } else {
                self.servers.target.connection.enter(pair.to)?;
                let suspects = differences(&mut self.servers, &names)?;
                let suspects: Vec<_> = suspects.into_iter().map(|(name, _)| name).collect();
                self.confirm(pair, &suspects)?;
            }
        }
        let mut scan = KeyScan::new(pair.to);
        while !lacks_database
            && let Some(names) = scan.next_page(&mut self.servers.target.connection)?
        {
            let suspects = missing_from(&mut self.servers.source.connection, pair.from, names)?;
            self.compared += suspects.len();
            self.confirm(pair, &suspects)?;
        }
        Ok(())
    }

    /// Compares keys a second time, because a key can expire between the reads of its two sides.
    fn confirm(&mut self, pair: DatabasePair, suspects: &[Bytes]) -> Result<(), CliError> {
        self.bar.set_message(format!("database {}: {} keys", pair.from, self.compared));
        for (name, difference) in differences(&mut self.servers, suspects)? {
            self.print(pair, &name, &difference)?;
        }
        Ok(())
    }

    fn print(
        &mut self,
        pair: DatabasePair,
        name: &[u8],
        difference: &KeyDifference,
    ) -> Result<(), CliError> {
        self.differing += 1;
        let line = match self.format {
            OutputFormat::Table => about_key(pair.from, name, &difference.to_string()),
            OutputFormat::Json => {
                let mut line = json!({
                    "database": pair.from,
                    "key": String::from_utf8_lossy(name),
                    "difference": difference.name(),
                    "detail": difference.to_string(),
                });
                if str::from_utf8(name).is_err() {
                    line["key_base64"] = BASE64_STANDARD.encode(name).into();
                }
                line.to_string()
            }
        };
        Ok(self.bar.suspend(|| writeln!(LossyStdout, "{line}"))?)
    }
}
