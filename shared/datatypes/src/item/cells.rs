//! These methods read and settle the cells of an item, whatever its data type.

use tombolo_causality::Dot;

use crate::{
    Cell, CellConflict, CellMap, CellWrite, ConflictDecision, Content, Crdt, DecidedWrite,
    ItemState, Outcome, Path, Presence, Restoration, StoredDecision,
};

/// A cell with its path, or with `None` if it is the root.
type PlacedCell<'a> = (Option<&'a Path>, &'a dyn Cell);

impl ItemState {
    /// Returns the cell of the item itself.
    pub fn root(&self) -> &dyn Cell {
        dispatch!(&self.value, TypeState(state) => state.cells().0)
    }

    /// Returns the cell at `path`, or the root.
    pub fn cell(&self, path: Option<&Path>) -> Option<&dyn Cell> {
        let Some(path) = path else { return Some(self.root()) };
        dispatch!(&self.value, TypeState(state) => Some(state.cells().1?.get(path)?))
    }

    /// Returns the cells that are contested or hold a decision, in order. No other cell has a conflict. It
    /// stops after `leaves_max` leaves.
    pub fn marked_cells(&self, leaves_max: usize) -> Vec<PlacedCell<'_>> {
        dispatch!(&self.value, TypeState(state) => marked_cells(state, leaves_max))
    }

    fn decided_cells(&self) -> Vec<PlacedCell<'_>> {
        dispatch!(&self.value, TypeState(state) => {
            let (root, leaves) = state.cells();
            let root = root.has_decisions().then_some((None, root as &dyn Cell));
            let leaves = leaves.into_iter().flat_map(CellMap::decided);
            root.into_iter().chain(leaves.map(|(path, cell)| (Some(path), cell as &dyn Cell))).collect()
        })
    }

    /// Returns the first `max` writes in effect: those of the leaves if the data type has leaves, in order. A
    /// revision tree gives its winner and its conflicts.
    pub fn writes(&self, max: usize) -> Vec<CellWrite<'_>> {
        if let Some(tree) = self.revisions() {
            let shown = tree.winner().into_iter().chain(tree.conflicts());
            return shown.take(max).map(crate::Leaf::as_write).collect();
        }
        dispatch!(&self.value, TypeState(state) => writes(state, max))
    }

    /// See [`Crdt::own_conflicts`].
    pub fn own_conflicts(&self, leaves_max: usize) -> Option<Vec<CellConflict<'_>>> {
        dispatch!(&self.value, TypeState(state) => state.own_conflicts(leaves_max))
    }

    /// See [`Crdt::open_conflict_count`].
    pub fn open_conflict_count(&self, wins: Presence) -> usize {
        dispatch!(&self.value, TypeState(state) => state.open_conflict_count(wins))
    }

    /// True if any write in effect is more than a tombstone.
    pub fn has_live_data(&self) -> bool {
        dispatch!(&self.value, TypeState(state) => has_live_data(state))
    }

    /// True if any live write has a decision.
    pub fn has_decisions(&self) -> bool {
        dispatch!(&self.value, TypeState(state) => {
            let (root, leaves) = state.cells();
            root.has_decisions() || leaves.is_some_and(CellMap::has_decisions)
        })
    }

    /// Returns the decisions about live writes, by path and then earliest first.
    pub fn decisions(&self) -> Vec<DecidedWrite<'_>> {
        if !self.has_decisions() {
            return Vec::new();
        }
        self.decided_cells().into_iter().flat_map(|(path, cell)| cell.decisions(path)).collect()
    }

    /// Returns all restored writes, each with its restoring write.
    pub fn restorations(&self) -> Vec<Restoration<'_>> {
        self.decided_cells().into_iter().flat_map(|(path, cell)| cell.restorations(path)).collect()
    }

    /// Returns the outcome of the write `dot` in the item or at a path, or `None` if it does not exist.
    pub fn outcome(&self, path: Option<&Path>, dot: &Dot) -> Option<Outcome> {
        self.cell(path)?.outcome(dot)
    }

    /// Loads the output of [`Self::decisions`] into a state with the same writes and no decisions. Returns
    /// false if a decision is out of order or its write is missing.
    pub fn load_decisions(&mut self, decisions: impl IntoIterator<Item = StoredDecision>) -> bool {
        let mut decisions = decisions.into_iter().peekable();
        if decisions.peek().is_none() {
            return true;
        }
        dispatch!(&mut self.value, TypeState(state) => {
            let (root, leaves) = state.cells_mut();
            root.load_decisions(None, &mut decisions);
            if let Some(leaves) = leaves {
                leaves.load_decisions(&mut decisions);
            }
            state.reindex(None);
        });
        decisions.next().is_none()
    }

    /// Records a decision about `dot`, unless a later one is known. Returns true if that write exists.
    pub fn settle(&mut self, path: Option<&Path>, dot: &Dot, settled: ConflictDecision) -> bool {
        dispatch!(&mut self.value, TypeState(state) => match (path, state.cells_mut()) {
            (None, (root, _)) => root.settle(dot, settled),
            (Some(_), (_, None)) => false,
            (Some(path), (_, Some(leaves))) => {
                let before = leaves.clone();
                let exists = leaves.update(path, |cell| cell.settle(dot, settled));
                state.reindex(Some((path, &before)));
                exists
            }
        })
    }
}

fn marked_cells<T: Crdt>(state: &T, leaves_max: usize) -> Vec<PlacedCell<'_>> {
    let (root, leaves) = state.cells();
    let mut cells: Vec<PlacedCell<'_>> = Vec::new();
    if root.is_marked() {
        cells.push((None, root));
    }
    if let Some(leaves) = leaves {
        let marked = leaves.marked().take(leaves_max);
        cells.extend(marked.map(|(path, cell)| (Some(path), cell as &dyn Cell)));
    }
    cells
}

fn writes<T: Crdt>(state: &T, max: usize) -> Vec<CellWrite<'_>> {
    match state.cells() {
        (root, None) => root.iter().chain(state.kept()).take(max).map(|it| it.at(None)).collect(),
        (root, Some(leaves)) => {
            let values = root.iter().filter(|it| T::Root::CAN_LOSE && !it.value.is_removal());
            let writes =
                leaves.iter().flat_map(|(path, cell)| cell.iter().map(move |it| it.at(Some(path))));
            values.map(|it| it.at(None)).chain(writes).take(max).collect()
        }
    }
}

fn has_live_data<T: Crdt>(state: &T) -> bool {
    let (root, leaves) = state.cells();
    let has_adds = |leaves: &CellMap<T::Leaf>| leaves.present_bytes(Presence::Added) > 0;
    T::ROOT_KEEPS_ALIVE && root.iter().chain(state.kept()).any(|entry| !entry.value.is_removal())
        || leaves.is_some_and(has_adds)
}
