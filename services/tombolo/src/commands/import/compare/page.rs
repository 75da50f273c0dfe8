//! A page of keys is compared in pipelines on both servers: types, sizes, and then contents with deadlines.

use std::fmt;
use std::time::{Duration, SystemTime};

use tombolo_datatypes::redis::Kind;
use tombolo_resp::Bytes;

use super::values::{difference_in_pieces, has_equal_content};
use crate::commands::import::connection::strings;
use crate::commands::import::key::{ImportedKey, MeasuredKey, batches, measure};
use crate::commands::import::miss::Miss;
use crate::commands::import::route::ServerPair;
use crate::commands::import::server::WHOLE_STRING_BYTES_MAX;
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
    found: Vec<(Bytes, KeyDifference)>,
}

/// Returns those of `names` that differ between the selected databases.
pub(super) fn differences(
    servers: &mut ServerPair,
    names: &[Bytes],
) -> Result<Vec<(Bytes, KeyDifference)>, CliError> {
    let in_source = measure(&mut servers.source, names)?;
    let in_target = measure(&mut servers.target, names)?;
    let mut page = PageComparison { servers, found: Vec::new() };
    let mut small = Vec::new();
    for (name, sides) in names.iter().zip(in_source.into_iter().zip(in_target)) {
        let verdict = match sides {
            (Err(Miss::Gone), Err(Miss::Gone)) => Ok(None),
            (Ok(_) | Err(Miss::Refused(_)), Err(Miss::Gone)) => Ok(Some(KeyDifference::Missing)),
            (Err(Miss::Gone), Ok(_) | Err(Miss::Refused(_))) => Ok(Some(KeyDifference::Extra)),
            (Err(Miss::Gone) | Ok(_), Err(miss)) | (Err(miss), _) => Err(miss),
            (Ok(source), Ok(target)) if source.key.kind != target.key.kind => {
                Ok(Some(KeyDifference::Type { source: source.key.kind, target: target.key.kind }))
            }
            (Ok(source), Ok(target)) if has_other_length(&source, &target) => {
                Ok(Some(KeyDifference::Value))
            }
            (Ok(source), Ok(target)) if is_large(&source) || is_large(&target) => {
                page.compare_large(&source, &target)
            }
            (Ok(source), Ok(target)) => {
                small.push(MeasuredKey { bytes: source.bytes.max(target.bytes), ..source });
                Ok(None)
            }
        };
        page.record(name, verdict)?;
    }
    for batch in batches(&small, |key| key.bytes) {
        page.compare_whole(batch)?;
    }
    Ok(page.found)
}

fn is_large(key: &MeasuredKey) -> bool {
    key.needs_pieces(WHOLE_STRING_BYTES_MAX)
}

/// Ignores the lengths of short strings, because two encodings of one HyperLogLog differ in them.
fn has_other_length(source: &MeasuredKey, target: &MeasuredKey) -> bool {
    source.length != target.length
        && (source.key.kind != Kind::String || is_large(source) || is_large(target))
}

impl PageComparison<'_> {
    /// Compares keys that one command can read.
    fn compare_whole(&mut self, keys: &[MeasuredKey]) -> Result<(), CliError> {
        let asked_at = SystemTime::now();
        for MeasuredKey { key, .. } in keys {
            let read = key.read();
            self.servers.source.connection.queue(&read);
            self.servers.target.connection.queue(&read);
            self.ask_deadlines(key);
        }
        for MeasuredKey { key, .. } in keys {
            let source = strings(self.servers.source.connection.reply()?);
            let target = strings(self.servers.target.connection.reply()?);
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

    fn compare_large(&mut self, source: &MeasuredKey, target: &MeasuredKey) -> KeyVerdict {
        if let Some(difference) = difference_in_pieces(self.servers, source, target)? {
            return Ok(Some(difference));
        }
        self.ask_deadlines(&source.key);
        self.compare_deadlines(SystemTime::now())
    }

    fn ask_deadlines(&mut self, key: &ImportedKey) {
        self.servers.source.ask_deadline(&key.name);
        self.servers.target.ask_deadline(&key.name);
    }

    fn compare_deadlines(&mut self, asked_at: SystemTime) -> KeyVerdict {
        let ServerPair { source, target, .. } = self.servers;
        let source = source.deadlines.read(source.connection.reply()?, asked_at);
        let target = target.deadlines.read(target.connection.reply()?, asked_at);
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
