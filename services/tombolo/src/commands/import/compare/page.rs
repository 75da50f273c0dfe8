//! A page of keys is compared in pipelines on both servers: types, lengths, and then contents with deadlines.

use std::fmt;
use std::time::{Duration, SystemTime};

use tombolo_datatypes::redis::Kind;
use tombolo_resp::Bytes;

use super::values::{difference_in_pieces, has_equal_content};
use crate::commands::import::connection::strings;
use crate::commands::import::deadline::DeadlineCommand;
use crate::commands::import::key::{BATCH_BYTES, ImportedKey, measure};
use crate::commands::import::miss::Miss;
use crate::commands::import::route::ServerPair;
use crate::failure::CliError;

/// Deadlines that are this close count as equal. Before Redis 7, they are derived from the time that is left.
const TTL_TOLERANCE_MAX: Duration = Duration::from_secs(2);

pub(super) enum KeyDifference {
    Missing,
    Extra,
    Type {
        source: Kind,
        target: Kind,
    },
    Value,
    Groups,
    Ttl,
    /// A read has failed, so the key is not known to be equal.
    Unreadable(String),
}

type KeyVerdict = Result<Option<KeyDifference>, Miss>;

impl KeyDifference {
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Missing => "missing",
            Self::Extra => "extra",
            Self::Type { .. } => "type",
            Self::Value => "value",
            Self::Groups => "groups",
            Self::Ttl => "ttl",
            Self::Unreadable(_) => "unreadable",
        }
    }
}

impl fmt::Display for KeyDifference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing => f.write_str("missing in the target"),
            Self::Extra => f.write_str("extra in the target"),
            Self::Type { source, target } => {
                write!(
                    f,
                    "the type is {} in the source, and {} in the target",
                    source.name(),
                    target.name()
                )
            }
            Self::Value => f.write_str("the value differs"),
            Self::Groups => f.write_str("the consumer groups differ"),
            Self::Ttl => f.write_str("the TTL differs"),
            Self::Unreadable(error) => write!(f, "it cannot be compared: {error}"),
        }
    }
}

struct PageComparison<'a> {
    servers: &'a mut ServerPair,
    target_deadlines: DeadlineCommand,
    found: Vec<(Bytes, KeyDifference)>,
}

/// Returns those of `names` that differ between the selected databases.
pub(super) fn differences(
    servers: &mut ServerPair,
    target_deadlines: DeadlineCommand,
    names: &[Bytes],
) -> Result<Vec<(Bytes, KeyDifference)>, CliError> {
    let in_source = measure(&mut servers.source, names)?;
    let in_target = measure(&mut servers.target, names)?;
    let mut page = PageComparison { servers, target_deadlines, found: Vec::new() };
    let mut batch = Vec::new();
    let mut bytes = 0;
    for (name, sides) in names.iter().zip(in_source.into_iter().zip(in_target)) {
        let verdict = match sides {
            (Err(Miss::Gone), Err(Miss::Gone)) => Ok(None),
            (Ok(_) | Err(Miss::Refused(_)), Err(Miss::Gone)) => Ok(Some(KeyDifference::Missing)),
            (Err(Miss::Gone), Ok(_) | Err(Miss::Refused(_))) => Ok(Some(KeyDifference::Extra)),
            (Err(Miss::Gone) | Ok(_), Err(miss)) | (Err(miss), _) => Err(miss),
            (Ok(source), Ok(target)) if source.key.kind != target.key.kind => {
                Ok(Some(KeyDifference::Type { source: source.key.kind, target: target.key.kind }))
            }
            // Two encodings of one HyperLogLog have different lengths.
            (Ok(source), Ok(target))
                if source.length != target.length && source.key.kind != Kind::String =>
            {
                Ok(Some(KeyDifference::Value))
            }
            (Ok(source), Ok(_)) if source.needs_pieces() => page.compare_large(&source.key),
            (Ok(source), Ok(target)) => {
                bytes += source.estimated_bytes().max(target.estimated_bytes());
                batch.push(source.key);
                Ok(None)
            }
        };
        page.record(name, verdict)?;
        if bytes >= BATCH_BYTES {
            page.compare_whole(&core::mem::take(&mut batch))?;
            bytes = 0;
        }
    }
    page.compare_whole(&batch)?;
    Ok(page.found)
}

impl PageComparison<'_> {
    /// Compares keys that one command can read.
    fn compare_whole(&mut self, keys: &[ImportedKey]) -> Result<(), CliError> {
        let asked_at = SystemTime::now();
        for key in keys {
            let read = key.read();
            self.servers.source.queue(&read);
            self.servers.target.queue(&read);
            self.ask_deadlines(key);
        }
        for key in keys {
            let source = strings(self.servers.source.reply()?);
            let target = strings(self.servers.target.reply()?);
            let of_deadlines = self.compare_deadlines(asked_at);
            let verdict = match (source, target) {
                _ if matches!(of_deadlines, Err(Miss::Stopped(_))) => of_deadlines,
                (Err(error), _) | (_, Err(error)) => Err(error.into()),
                (Ok(source), Ok(target)) if has_equal_content(key.kind, &source, &target) => {
                    of_deadlines
                }
                (Ok(_), Ok(_)) => Ok(Some(KeyDifference::Value)),
            };
            self.record(&key.name, verdict)?;
        }
        Ok(())
    }

    fn compare_large(&mut self, key: &ImportedKey) -> KeyVerdict {
        if let Some(difference) = difference_in_pieces(self.servers, key)? {
            return Ok(Some(difference));
        }
        self.ask_deadlines(key);
        self.compare_deadlines(SystemTime::now())
    }

    fn ask_deadlines(&mut self, key: &ImportedKey) {
        self.servers.source_deadlines.ask(&mut self.servers.source, &key.name);
        self.target_deadlines.ask(&mut self.servers.target, &key.name);
    }

    fn compare_deadlines(&mut self, asked_at: SystemTime) -> KeyVerdict {
        let source = self.servers.source_deadlines.read(self.servers.source.reply()?, asked_at);
        let target = self.target_deadlines.read(self.servers.target.reply()?, asked_at);
        let is_equal = match (source?, target?) {
            (Some(source_ms), Some(target_ms)) => {
                Duration::from_millis(source_ms.abs_diff(target_ms)) <= TTL_TOLERANCE_MAX
            }
            (source, target) => source == target,
        };
        Ok((!is_equal).then_some(KeyDifference::Ttl))
    }

    fn record(&mut self, name: &Bytes, verdict: KeyVerdict) -> Result<(), CliError> {
        let difference = match verdict {
            Ok(None) => return Ok(()),
            Ok(Some(difference)) => difference,
            Err(Miss::Gone) => KeyDifference::Unreadable("it was deleted meanwhile".to_owned()),
            Err(Miss::Unreadable(error) | Miss::Refused(error)) => KeyDifference::Unreadable(error),
            Err(Miss::Stopped(failure)) => return Err(failure),
        };
        self.found.push((name.clone(), difference));
        Ok(())
    }
}
