//! A store returns the pages of an item by number, and not by path. The decoder takes them in any order and one at
//! a time, so that the item is never in memory twice.

use core::fmt;

use tombolo_causality::ReplicaId;
use tombolo_datatypes::{CellMap, ConflictDecision, ItemState, Live, Path, dispatch};

use super::{DecisionV1, IN_BOTH, IN_COMMITTED, IN_CURRENT, PAGE, VERSION};
use crate::envelope::{strip_version, take};
use crate::live::decode_write_id;
use crate::replica_table::ReplicaLookup;
use crate::rules::{ascending, require};
use crate::settled::outcome;
use crate::types::Format;
use crate::{DecodeError, decode_row};

const MALFORMED: DecodeError = DecodeError::Malformed { what: PAGE };

/// Puts an item together from its root row and its pages. Like [`decode_row`], it does not validate the JSON.
pub struct PageDecoder {
    root: ItemState,
    leaves: Box<dyn AnyLeaves>,
}

/// Hides the data type of [`DecodedPages`].
trait AnyLeaves {
    fn add_page(&mut self, bytes: &[u8]) -> Result<Path, DecodeError>;

    fn move_into(self: Box<Self>, root: &mut ItemState) -> Result<(), DecodeError>;
}

struct DecodedPages<T: Format>(Vec<DecodedPage<T::Leaf>>);

struct DecodedPage<L> {
    first: Path,
    last: Path,
    committed: Vec<(Path, Live<L>)>,
    /// The cells that make the current state of the committed one, in order. An empty one removes its leaf.
    tentative: Vec<(Path, Live<L>)>,
}

impl PageDecoder {
    /// Begins with the result of [`encode_root_row`](crate::encode_root_row).
    pub fn new(root_row: &[u8]) -> Result<Self, DecodeError> {
        let root = decode_row(root_row)?;
        let leaves: Box<dyn AnyLeaves> =
            dispatch!(root.data_type(), DataType::<T> => Box::new(DecodedPages::<T>(Vec::new())));
        Ok(Self { root, leaves })
    }

    /// Adds a page, and returns the path of its first leaf.
    pub fn add_page(&mut self, bytes: &[u8]) -> Result<Path, DecodeError> {
        self.leaves.add_page(bytes)
    }

    /// Returns the item. It fails if pages overlap, but only the head's checksum tells that one is missing.
    pub fn finish(mut self) -> Result<ItemState, DecodeError> {
        self.leaves.move_into(&mut self.root)?;
        Ok(self.root)
    }
}

impl fmt::Debug for PageDecoder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PageDecoder").field("root", &self.root).finish_non_exhaustive()
    }
}

impl<T: Format> AnyLeaves for DecodedPages<T> {
    fn add_page(&mut self, bytes: &[u8]) -> Result<Path, DecodeError> {
        let format = T::LEAF_FORMAT.ok_or(MALFORMED)?;
        let (replicas, mut rest) =
            take::<Vec<ReplicaId>>(PAGE, strip_version(PAGE, VERSION, bytes)?)?;
        let replicas = ReplicaLookup::new(&replicas)?;
        let mut committed = Vec::new();
        let mut tentative = Vec::new();
        let mut first = None;
        let mut last = None;
        while !rest.is_empty() {
            let ((states, decisions), leaf) = take::<(u8, Vec<DecisionV1>)>(PAGE, rest)?;
            let (path, cell, after) = (format.decode)(leaf, replicas)?;
            rest = after;
            let place = Some((path.clone(), states == IN_CURRENT));
            require(PAGE, last < place && cell.all().len() > 0)?;
            last = place;
            first.get_or_insert_with(|| path.clone());
            let cell = with_decisions(cell, &decisions, replicas)?;
            match states {
                IN_BOTH => committed.push((path, cell)),
                IN_COMMITTED => {
                    tentative.push((path.clone(), Live::default()));
                    committed.push((path, cell));
                }
                IN_CURRENT => tentative.push((path, cell)),
                _ => return Err(MALFORMED),
            }
        }
        let (first, (last, _)) = first.zip(last).ok_or(MALFORMED)?;
        committed.shrink_to_fit();
        self.0.push(DecodedPage { first: first.clone(), last, committed, tentative });
        Ok(first)
    }

    fn move_into(self: Box<Self>, root: &mut ItemState) -> Result<(), DecodeError> {
        let mut pages = self.0;
        if pages.is_empty() {
            return Ok(());
        }
        pages.sort_unstable_by(|one, other| one.first.cmp(&other.first));
        require(PAGE, pages.is_sorted_by(|page, next| page.last < next.first))?;
        let committed: CellMap<_> =
            pages.iter_mut().flat_map(|page| core::mem::take(&mut page.committed)).collect();
        let tentative: Vec<_> = pages.into_iter().flat_map(|page| page.tentative).collect();
        require(PAGE, tentative.is_empty() || root.undo_log().is_some())?;
        root.set_leaves::<T>(committed, tentative);
        Ok(())
    }
}

fn with_decisions<L: Clone>(
    cell: Live<L>,
    decisions: &[DecisionV1],
    replicas: ReplicaLookup<'_>,
) -> Result<Live<L>, DecodeError> {
    if decisions.is_empty() {
        return Ok(cell);
    }
    ascending(PAGE, decisions.iter().map(|(place, ..)| place))?;
    let mut entries: Vec<_> = cell.all().cloned().collect();
    for &(place, by, code) in decisions {
        let by = decode_write_id(by, replicas)?;
        let decision = ConflictDecision { by, outcome: outcome(code)? };
        entries.get_mut(place).ok_or(MALFORMED)?.settled = Some(Box::new(decision));
    }
    Ok(Live::from_entries(entries))
}
