//! A merge reads the sorted entries of the layers and the state as one sequence.

use tombolo_replication::index::Direction;

use crate::StorageError;

/// Entries with distinct keys, in the order of the merge.
pub(super) type Source<'a, T> = Box<dyn Iterator<Item = Result<(Box<[u8]>, T), StorageError>> + 'a>;

/// Merges `sources`. If several have a key, the first of them wins.
pub(super) fn merge<T>(
    sources: Vec<Source<'_, T>>,
    direction: Direction,
) -> impl Iterator<Item = Result<(Box<[u8]>, T), StorageError>> {
    let mut sources: Vec<_> = sources.into_iter().map(Iterator::peekable).collect();
    core::iter::from_fn(move || {
        let mut first: Option<(usize, &[u8])> = None;
        for (at, source) in sources.iter_mut().enumerate() {
            match source.peek() {
                Some(Ok((key, _))) => {
                    let is_earlier = first.is_none_or(|(_, first)| match direction {
                        Direction::Ascending => **key < *first,
                        Direction::Descending => **key > *first,
                    });
                    if is_earlier {
                        first = Some((at, key));
                    }
                }
                Some(Err(_)) => {
                    first = Some((at, &[]));
                    break;
                }
                None => {}
            }
        }
        let (at, _) = first?;
        let next = sources[at].next()?;
        if let Ok((key, _)) = &next {
            for source in &mut sources[at + 1..] {
                source.next_if(|entry| entry.as_ref().is_ok_and(|(other, _)| other == key));
            }
        }
        Some(next)
    })
}

/// Makes a source of keys without values.
pub(super) fn keys<'a>(
    keys: impl Iterator<Item = Result<Box<[u8]>, StorageError>> + 'a,
) -> Source<'a, ()> {
    Box::new(keys.map(|key| Ok((key?, ()))))
}
