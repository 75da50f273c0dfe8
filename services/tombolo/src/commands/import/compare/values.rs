//! Two servers can show one value differently: Redis 7.0 gives the score `0.1` as `0.10000000000000001`.
//!
//! So these comparisons ignore the order of fields and members, the digits of scores and the encoding of HyperLogLogs.

use tombolo_datatypes::redis::{HyperLogLog, Kind};
use tombolo_resp::{Bytes, Reply, parse_double};

use super::page::KeyDifference;
use crate::commands::import::connection::{RespConnection, strings};
use crate::commands::import::key::{ImportedKey, MeasuredKey};
use crate::commands::import::miss::Miss;
use crate::commands::import::pieces::{Element, KeyPieces};
use crate::commands::import::route::ServerPair;
use crate::commands::import::stream_reads::{PendingEntries, digest_of_groups, field};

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

/// Compares a stream or a large key, which must have the same length on both sides.
pub(super) fn difference_in_pieces(
    servers: &mut ServerPair,
    in_source: &MeasuredKey,
    in_target: &MeasuredKey,
) -> Result<Option<KeyDifference>, Miss> {
    let key = &in_source.key;
    let mut source_pieces = KeyPieces::new(&mut servers.source, in_source)?;
    let mut target_pieces = KeyPieces::new(&mut servers.target, in_target)?;
    let per_read = source_pieces.count().min(target_pieces.count());
    let source = &mut servers.source.connection;
    let target = &mut servers.target.connection;
    loop {
        let piece = source_pieces.next_piece(source)?;
        let is_equal = if matches!(key.kind, Kind::String | Kind::List | Kind::Stream) {
            piece == target_pieces.next_piece(target)?
        } else {
            target_holds(target, key, &piece, per_read)?
        };
        if !is_equal {
            return Ok(Some(KeyDifference::Value));
        }
        if piece.is_empty() {
            break;
        }
    }
    if key.kind != Kind::Stream {
        return Ok(None);
    }
    let info: [&[u8]; 3] = [b"XINFO", b"STREAM", &key.name];
    let last_id = field(&source.call(&info)?, "last-generated-id")?;
    if last_id != field(&target.call(&info)?, "last-generated-id")? {
        return Ok(Some(KeyDifference::Value));
    }
    let held = PendingEntries::Held { per_read };
    let groups = digest_of_groups(source, &key.name, held)?;
    let is_equal = groups == digest_of_groups(target, &key.name, held)?;
    Ok((!is_equal).then_some(KeyDifference::Groups))
}

/// Looks up the elements of a piece, because two servers scan in different orders.
fn target_holds(
    target: &mut RespConnection,
    key: &ImportedKey,
    piece: &[Element],
    per_read: usize,
) -> Result<bool, Miss> {
    let command = match key.kind {
        Kind::Hash => "HGET",
        Kind::SortedSet => "ZSCORE",
        _ => "SISMEMBER",
    };
    for asked in piece.chunks(per_read) {
        for element in asked {
            target.queue(&[command.as_bytes(), &key.name, &element[0]]);
        }
        // All replies are read first, so that the next key gets its own.
        let replies = asked.iter().map(|_| target.reply()).collect::<Result<Vec<_>, _>>()?;
        for (reply, element) in replies.into_iter().zip(asked) {
            let is_held = match (reply, &element[..]) {
                (Reply::Integer(count), _) => count == 1,
                (Reply::Bulk(score), [_, expected]) if key.kind == Kind::SortedSet => {
                    is_same_score(expected, &score)
                }
                (reply, _) => strings(reply)?[..] == element[1..],
            };
            if !is_held {
                return Ok(false);
            }
        }
    }
    Ok(true)
}
