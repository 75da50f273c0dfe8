//! One push to a queue of a million jobs must not rewrite them all. So a large item is stored as its *root row*,
//! which lacks the leaves, and as pages of consecutive leaves.
//!
//! A page depends on no other. It holds the decisions about its writes, and both versions of a leaf that a tentative
//! write has changed, so a reader replays nothing. A data type without a [`LeafFormat`] has only the root row.

mod decoder;

use core::ptr;

use tombolo_datatypes::{CellMap, ItemState, Live, Path, dispatch};

pub use self::decoder::PageDecoder;
use crate::envelope::append;
use crate::live::encode_write_id;
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::settled::outcome_code;
use crate::types::Format;
use crate::wire::WireStamp;
use crate::{DecodeError, EncodeError, encode_row};

const VERSION: u8 = 1;
pub(crate) const PAGE: &str = "page of an item";
/// A buffer size that fits a usual page, and the leaf that overflows it.
const BODY_CAPACITY: usize = 4 << 10;

/// The states that have a leaf. Without an undo log, the two are one.
const IN_BOTH: u8 = 0;
const IN_COMMITTED: u8 = 1;
const IN_CURRENT: u8 = 2;

/// The place of a write in its cell, the deciding change and the outcome.
type DecisionV1 = (usize, (WireDot, WireStamp), u8);

/// Appends a leaf to the bytes.
type EncodeLeaf<L> =
    fn(Vec<u8>, &Path, &Live<L>, &mut ReplicaTable) -> Result<Vec<u8>, EncodeError>;
/// A leaf, and the bytes after it.
pub(crate) type DecodedLeaf<'a, L> = Result<(Path, Live<L>, &'a [u8]), DecodeError>;

/// The bytes of one leaf of a data type, without its decisions.
pub(crate) struct LeafFormat<L> {
    pub(crate) encode: EncodeLeaf<L>,
    pub(crate) decode: for<'a> fn(&'a [u8], ReplicaLookup<'_>) -> DecodedLeaf<'a, L>,
}

/// A range of paths. The default has all.
#[derive(Clone, Debug, Default)]
pub struct PathRange {
    /// The least path.
    pub start: Option<Path>,
    /// The path after the range.
    pub end: Option<Path>,
}

/// The first leaves of a range.
#[derive(Debug)]
pub struct EncodedPage {
    /// The page.
    pub bytes: Vec<u8>,
    /// The path of its first leaf.
    pub first: Path,
    /// The first path of the range that it has left out.
    pub next: Option<Path>,
}

/// A path with its committed cell and its current one.
struct LeafVersions<'a, L> {
    path: &'a Path,
    committed: Option<&'a Live<L>>,
    current: Option<&'a Live<L>>,
}

/// Encodes all of `state` that [`encode_page`] leaves out.
pub fn encode_root_row(state: &ItemState) -> Result<Vec<u8>, EncodeError> {
    let mut root = state.clone();
    dispatch!(state.data_type(), DataType::<T> => {
        if T::LEAF_FORMAT.is_some() {
            root.set_leaves::<T>(CellMap::default(), Vec::new());
        }
    });
    encode_row(&root)
}

/// Encodes the first leaves within `range`, if there are any: up to `bytes_max`, and at least one.
///
/// The last two pages of a range share its rest evenly. A full page would split again at the next insertion.
pub fn encode_page(
    state: &ItemState,
    range: &PathRange,
    bytes_max: usize,
) -> Result<Option<EncodedPage>, EncodeError> {
    dispatch!(state.data_type(), DataType::<T> => encode::<T>(state, range, bytes_max))
}

fn encode<T: Format>(
    state: &ItemState,
    range: &PathRange,
    bytes_max: usize,
) -> Result<Option<EncodedPage>, EncodeError> {
    let Some(format) = T::LEAF_FORMAT else { return Ok(None) };
    let mut leaves = leaves::<T>(state, range);
    let mut replicas = ReplicaTable::default();
    let mut body = Vec::with_capacity(BODY_CAPACITY);
    let mut starts = Vec::new();
    let mut next = None;
    while let Some(leaf) = leaves.next() {
        let fitting = starts.len();
        starts.push((leaf.path, body.len()));
        body = format.append_versions(body, &leaf, &mut replicas)?;
        if body.len() > bytes_max && fitting > 0 {
            let left = 1 + leaves.take(fitting - 1).count();
            let (path, start) = starts[usize::midpoint(fitting, left)];
            body.truncate(start);
            next = Some(path.clone());
            break;
        }
    }
    let Some(&(first, _)) = starts.first() else { return Ok(None) };
    let header = append(PAGE, vec![VERSION], replicas.replicas())?;
    Ok(Some(EncodedPage { bytes: [header, body].concat(), first: first.clone(), next }))
}

/// Iterates over the paths within `range` that the committed or the current state has.
fn leaves<'a, T: Format>(
    state: &'a ItemState,
    range: &'a PathRange,
) -> impl Iterator<Item = LeafVersions<'a, T::Leaf>> {
    let within = |state: Option<&'a ItemState>| {
        let is_before = |path: &Path| range.start.as_ref().is_some_and(|start| path < start);
        let cells = state.and_then(ItemState::leaves::<T>).map(|cells| cells.seek(is_before));
        let cells = cells.into_iter().flatten();
        cells.take_while(|(path, _)| range.end.as_ref().is_none_or(|end| *path < end)).peekable()
    };
    let base = state.undo_log().map(|undo| &*undo.base);
    let mut committed = within(base);
    let mut current = within(Some(state));
    core::iter::from_fn(move || {
        if base.is_none() {
            let (path, cell) = current.next()?;
            return Some(LeafVersions { path, committed: Some(cell), current: Some(cell) });
        }
        let path = committed.peek().into_iter().chain(current.peek()).map(|leaf| leaf.0).min()?;
        Some(LeafVersions {
            path,
            committed: committed.next_if(|leaf| leaf.0 == path).map(|leaf| leaf.1),
            current: current.next_if(|leaf| leaf.0 == path).map(|leaf| leaf.1),
        })
    })
}

impl<L: Eq> LeafFormat<L> {
    fn append_versions(
        &self,
        mut out: Vec<u8>,
        leaf: &LeafVersions<'_, L>,
        replicas: &mut ReplicaTable,
    ) -> Result<Vec<u8>, EncodeError> {
        let is_shared = leaf.committed.map(ptr::from_ref) == leaf.current.map(ptr::from_ref);
        let versions: &[_] = if is_shared || leaf.committed == leaf.current {
            &[(IN_BOTH, leaf.current)]
        } else {
            &[(IN_COMMITTED, leaf.committed), (IN_CURRENT, leaf.current)]
        };
        for (states, cell) in versions {
            let Some(cell) = cell else { continue };
            let mut decisions: Vec<DecisionV1> = Vec::new();
            for (place, entry) in cell.all().enumerate() {
                if let Some(decision) = &entry.settled {
                    let by = encode_write_id(decision.by, replicas)?;
                    decisions.push((place, by, outcome_code(decision.outcome)));
                }
            }
            out = append(PAGE, out, &(states, decisions))?;
            out = (self.encode)(out, leaf.path, cell, replicas)?;
        }
        Ok(out)
    }
}
