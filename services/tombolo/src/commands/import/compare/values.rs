//! Two servers can show one value differently: Redis 7.0 gives the score `0.1` as `0.10000000000000001`.
//!
//! So these comparisons ignore the order of fields and members, the digits of scores and the encoding of HyperLogLogs.

use tombolo_datatypes::redis::{HyperLogLog, Kind};
use tombolo_resp::{Bytes, Reply, parse_double};

use super::page::KeyDifference;
use crate::commands::import::connection::strings;
use crate::commands::import::key::{ImportedKey, KeyPieces};
use crate::commands::import::miss::Miss;
use crate::commands::import::route::ServerPair;
use crate::commands::import::stream_reads::{PendingEntries, StreamRows, digest_of_groups, field};

/// Compares the replies to [`ImportedKey::read`].
pub(super) fn has_equal_content(kind: Kind, source: &[Bytes], target: &[Bytes]) -> bool {
    if source == target || source.len() != target.len() {
        return source == target;
    }
    match kind {
        Kind::String => source.iter().zip(target).all(|(a, b)| is_same_hyperloglog(a, b)),
        Kind::Hash => sorted(source, 2) == sorted(target, 2),
        Kind::Set => sorted(source, 1) == sorted(target, 1),
        Kind::SortedSet => {
            let mut pairs = source.as_chunks().0.iter().zip(target.as_chunks().0);
            pairs.all(|([member, score], [other, its_score])| {
                member == other && is_same_score(score, its_score)
            })
        }
        Kind::List | Kind::Stream => false,
    }
}

fn sorted(strings: &[Bytes], per_element: usize) -> Vec<&[Bytes]> {
    let mut elements: Vec<_> = strings.chunks(per_element).collect();
    elements.sort_unstable();
    elements
}

fn is_same_hyperloglog(source: &[u8], target: &[u8]) -> bool {
    matches!((HyperLogLog::parse(source), HyperLogLog::parse(target)), (Ok(a), Ok(b)) if a == b)
}

fn is_same_score(source: &[u8], target: &[u8]) -> bool {
    let score = parse_double(source);
    source == target || score.is_some() && score == parse_double(target)
}

/// Compares a stream or a large collection, which must have the same length on both sides.
pub(super) fn difference_in_pieces(
    servers: &mut ServerPair,
    key: &ImportedKey,
) -> Result<Option<KeyDifference>, Miss> {
    if key.kind == Kind::Stream {
        return difference_of_streams(servers, &key.name);
    }
    let mut in_source = KeyPieces::new(key);
    let mut in_target = KeyPieces::new(key);
    while let Some(piece) = in_source.next_piece(&mut servers.source)? {
        let is_equal = if key.kind == Kind::List {
            in_target.next_piece(&mut servers.target)? == Some(piece)
        } else {
            target_holds(servers, key, &piece)?
        };
        if !is_equal {
            return Ok(Some(KeyDifference::Value));
        }
    }
    Ok(None)
}

/// Looks up the elements of a piece, because two servers scan in different orders.
fn target_holds(
    servers: &mut ServerPair,
    key: &ImportedKey,
    piece: &[Bytes],
) -> Result<bool, Miss> {
    let (command, per_element) = match key.kind {
        Kind::Hash => ("HGET", 2),
        Kind::SortedSet => ("ZSCORE", 2),
        _ => ("SISMEMBER", 1),
    };
    for element in piece.chunks(per_element) {
        servers.target.queue(&[command.as_bytes(), &key.name, &element[0]]);
    }
    let mut outcome = Ok(true);
    for element in piece.chunks(per_element) {
        let is_held = match (servers.target.reply()?, element) {
            (Reply::Integer(count), _) => Ok(count == 1),
            (Reply::Bulk(score), [_, expected]) if key.kind == Kind::SortedSet => {
                Ok(is_same_score(expected, &score))
            }
            (reply, _) => strings(reply).map(|value| value[..] == element[1..]),
        };
        // The loop reads all replies, so that the next key gets its own.
        if outcome == Ok(true) {
            outcome = is_held;
        }
    }
    Ok(outcome?)
}

fn difference_of_streams(
    servers: &mut ServerPair,
    name: &[u8],
) -> Result<Option<KeyDifference>, Miss> {
    let ServerPair { source, target, .. } = servers;
    let info: [&[u8]; 3] = [b"XINFO", b"STREAM", name];
    let last_id = field(&source.call(&info)?, "last-generated-id")?;
    if last_id != field(&target.call(&info)?, "last-generated-id")? {
        return Ok(Some(KeyDifference::Value));
    }
    let mut in_source = StreamRows::entries(name);
    let mut in_target = StreamRows::entries(name);
    loop {
        let entries = in_source.next_page(source)?;
        if entries != in_target.next_page(target)? {
            return Ok(Some(KeyDifference::Value));
        }
        if entries.is_empty() {
            break;
        }
    }
    let groups = digest_of_groups(source, name, PendingEntries::Held)?;
    let is_equal = groups == digest_of_groups(target, name, PendingEntries::Held)?;
    Ok((!is_equal).then_some(KeyDifference::Groups))
}
