//! A merge reads several sorted sources as one sequence: layers, runs and tables.

use core::cmp::Ordering;
use core::ops::ControlFlow;

use tombolo_replication::index::Direction;

use crate::StorageError;

/// A stored key with its value, or the failure to read them.
pub(crate) type Row<T> = Result<(Box<[u8]>, T), StorageError>;

/// Entries with distinct keys, in the order of the merge.
pub(crate) type Source<'a, T> = Box<dyn Iterator<Item = Row<T>> + 'a>;

/// Merges `sources`. If several have a key, the first of them wins.
pub(crate) fn merge<T>(
    mut sources: Vec<Source<'_, T>>,
    direction: Direction,
) -> impl Iterator<Item = Row<T>> {
    // The next entry of each source, with the source's place. The last one comes first.
    let mut heads: Vec<(Box<[u8]>, usize, T)> = Vec::with_capacity(sources.len());
    let mut without_head: Vec<usize> = (0..sources.len()).collect();
    core::iter::from_fn(move || {
        while let Some(at) = without_head.pop() {
            let (key, value) = match sources[at].next() {
                Some(Ok(entry)) => entry,
                Some(Err(error)) => {
                    without_head.push(at);
                    return Some(Err(error));
                }
                None => continue,
            };
            // Most entries come from the source of the previous one, so search from the end.
            let later = heads.iter().rposition(|(other, other_at, _)| {
                compare(other, &key, direction).then(other_at.cmp(&at)).is_gt()
            });
            heads.insert(later.map_or(0, |later| later + 1), (key, at, value));
        }
        let (key, at, value) = heads.pop()?;
        without_head.push(at);
        while let Some((_, hidden_at, _)) = heads.pop_if(|(other, ..)| *other == key) {
            without_head.push(hidden_at);
        }
        Some(Ok((key, value)))
    })
}

/// The end of a walk, or of one visit. It breaks if the visitor wants no more rows.
pub(crate) type Walk = Result<ControlFlow<()>, StorageError>;

/// A visitor of stored keys and their rows, which are only lent.
pub(crate) type Walker<'a> = &'a mut dyn FnMut(&[u8], &[u8]) -> Walk;

/// An entry of [`walk_merged`].
#[derive(Debug)]
pub(crate) enum Merged<'a, T> {
    Upper(&'a T),
    Lower(&'a [u8]),
}

/// Merges `upper` into the rows that `walk_lower` lends. If both have a key, `upper` wins.
pub(crate) fn walk_merged<T>(
    upper: Vec<Source<'_, T>>,
    direction: Direction,
    walk_lower: impl FnOnce(Walker<'_>) -> Walk,
    mut visit: impl FnMut(&[u8], Merged<'_, T>) -> Walk,
) -> Walk {
    let mut upper = merge(upper, direction);
    let mut head = upper.next().transpose()?;
    let mut flow = walk_lower(&mut |key, row| {
        while let Some((upper_key, value)) = &head {
            let order = compare(upper_key, key, direction);
            if order.is_gt() {
                break;
            }
            let flow = visit(upper_key, Merged::Upper(value))?;
            head = upper.next().transpose()?;
            if flow.is_break() || order.is_eq() {
                return Ok(flow);
            }
        }
        visit(key, Merged::Lower(row))
    })?;
    while flow.is_continue()
        && let Some((key, value)) = &head
    {
        flow = visit(key, Merged::Upper(value))?;
        head = upper.next().transpose()?;
    }
    Ok(flow)
}

fn compare(one: &[u8], other: &[u8], direction: Direction) -> Ordering {
    match direction {
        Direction::Ascending => one.cmp(other),
        Direction::Descending => other.cmp(one),
    }
}

/// Makes a source of keys without values.
pub(crate) fn keys<'a>(
    keys: impl Iterator<Item = Result<Box<[u8]>, StorageError>> + 'a,
) -> Source<'a, ()> {
    Box::new(keys.map(|key| Ok((key?, ()))))
}
