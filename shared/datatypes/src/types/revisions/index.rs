//! The index derives a tree's leaves and blobs from its cells, so that a write need not walk them.

use std::sync::Arc;

use super::{Blob, Leaf, RevisionId, RevisionWrite};
use crate::ordered_map::OrderedMap;
use crate::{CellMap, Live, Path, memory};

/// The place of a body in its tree. A higher one wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Replaced,
    DeletedLeaf,
    LiveLeaf,
}

/// An index derives from the bodies and links of a tree. Tombstones have no part in it.
#[derive(Clone, Debug, Default)]
pub(super) struct RevisionIndex {
    /// Each parent with each of its children.
    links: OrderedMap<(RevisionId, RevisionId)>,
    /// The earliest write of each body. The last entry is the winner.
    bodies: OrderedMap<(Rank, RevisionId), Arc<Leaf>>,
    /// Each blob with the number of attachments that hold it.
    blobs: OrderedMap<[u8; 32], (Blob, usize)>,
    live_leaves: usize,
    blob_bytes: usize,
    /// The size of the bodies without their blobs.
    text_bytes: usize,
}

impl RevisionIndex {
    pub(super) fn new(cells: &CellMap<RevisionWrite>) -> Self {
        // Each read of a stored row builds an index, and most cells are links. So those are added at once.
        let mut links = Vec::new();
        let mut bodies = Vec::new();
        for (path, cell) in cells.iter() {
            for (nth, entry) in cell.all().enumerate() {
                match &entry.value {
                    RevisionWrite::Link(id, parent) => {
                        links.push(((parent.clone(), id.clone()), ()));
                    }
                    RevisionWrite::Body(..) if nth == 0 => bodies.push((path, cell)),
                    RevisionWrite::Body(..) | RevisionWrite::Released(_) => {}
                }
            }
        }
        links.sort();
        links.dedup();
        let mut index = Self { links: OrderedMap::from_entries(links), ..Self::default() };
        for (path, cell) in bodies {
            index.add(path, cell);
        }
        index
    }

    /// Returns all revisions that have a body, the winner first.
    pub(super) fn bodies(&self) -> impl Iterator<Item = &Leaf> {
        self.bodies.iter().rev().map(|(_, revision)| &**revision)
    }

    /// Returns the leaves, the winner first.
    pub(super) fn leaves(&self) -> impl Iterator<Item = &Leaf> {
        let bodies = self.bodies.iter().rev();
        bodies.map_while(|((rank, _), revision)| (*rank > Rank::Replaced).then_some(&**revision))
    }

    /// Returns the revisions that have a body and a child, in the order of their ids.
    pub(super) fn replaced(&self) -> impl Iterator<Item = &Leaf> {
        let bodies = self.bodies.iter();
        bodies.map_while(|((rank, _), revision)| (*rank == Rank::Replaced).then_some(&**revision))
    }

    pub(super) fn body(&self, id: &RevisionId) -> Option<&Leaf> {
        self.find(id).map(|(_, revision)| revision)
    }

    pub(super) fn leaf(&self, id: &RevisionId) -> Option<&Leaf> {
        self.find(id).filter(|(rank, _)| *rank > Rank::Replaced).map(|(_, revision)| revision)
    }

    pub(super) fn children<'a>(
        &'a self,
        id: &'a RevisionId,
    ) -> impl Iterator<Item = &'a RevisionId> {
        let links = self.links.seek(&|(parent, _)| parent < id);
        links.map_while(move |((parent, child), ())| (parent == id).then_some(child))
    }

    pub(super) fn has_link(&self, id: &RevisionId, parent: &RevisionId) -> bool {
        self.links.get(&(parent.clone(), id.clone())).is_some()
    }

    /// Returns each parent with each of its children, the deepest first.
    pub(super) fn links(&self) -> impl Iterator<Item = &(RevisionId, RevisionId)> {
        self.links.keys().rev()
    }

    /// Returns the bytes of `stub`, if a body holds them.
    pub(super) fn blob(&self, stub: &Blob) -> Option<&Blob> {
        self.blobs.get(stub.hash()).map(|(blob, _)| blob)
    }

    pub(super) fn live_leaves(&self) -> usize {
        self.live_leaves
    }

    pub(super) fn blob_bytes(&self) -> usize {
        self.blob_bytes
    }

    pub(super) fn text_bytes(&self) -> usize {
        self.text_bytes
    }

    /// Returns the memory of the index, without the bytes of the blobs.
    pub(super) fn memory_bytes(&self) -> usize {
        let leaves = self.bodies.len() * memory::shared(size_of::<Leaf>());
        self.links.memory_bytes() + self.bodies.memory_bytes() + self.blobs.memory_bytes() + leaves
    }

    pub(super) fn add(&mut self, path: &Path, cell: &Live<RevisionWrite>) {
        for (nth, entry) in cell.all().enumerate() {
            match &entry.value {
                RevisionWrite::Body(id, body) => {
                    body.blobs().for_each(|blob| self.count_holders(blob, 1));
                    self.text_bytes += body.text_bytes();
                    if nth == 0 {
                        let id = id.clone();
                        let body = Arc::clone(body);
                        let path = path.clone();
                        self.put(Arc::new(Leaf { id, body, written: entry.written(), path }));
                    }
                }
                RevisionWrite::Link(id, parent) => {
                    self.links.add((parent.clone(), id.clone()));
                    self.rerank(parent);
                }
                RevisionWrite::Released(_) => {}
            }
        }
    }

    pub(super) fn remove(&mut self, cell: &Live<RevisionWrite>) {
        for entry in cell.all() {
            match &entry.value {
                RevisionWrite::Body(id, body) => {
                    body.blobs().for_each(|blob| self.count_holders(blob, -1));
                    self.text_bytes = self.text_bytes.saturating_sub(body.text_bytes());
                    self.take(id);
                }
                RevisionWrite::Link(id, parent) => {
                    self.links.remove(&(parent.clone(), id.clone()));
                    self.rerank(parent);
                }
                RevisionWrite::Released(_) => {}
            }
        }
    }

    fn find(&self, id: &RevisionId) -> Option<(Rank, &Leaf)> {
        let mut ranks = [Rank::LiveLeaf, Rank::DeletedLeaf, Rank::Replaced].into_iter();
        ranks.find_map(|rank| Some((rank, &**self.bodies.get(&(rank, id.clone()))?)))
    }

    fn rerank(&mut self, id: &RevisionId) {
        if let Some(revision) = self.take(id) {
            self.put(revision);
        }
    }

    fn put(&mut self, revision: Arc<Leaf>) {
        let rank = match self.children(&revision.id).next() {
            Some(_) => Rank::Replaced,
            None if revision.body.is_deleted => Rank::DeletedLeaf,
            None => Rank::LiveLeaf,
        };
        self.live_leaves += usize::from(rank == Rank::LiveLeaf);
        self.bodies.insert((rank, revision.id.clone()), revision);
    }

    fn take(&mut self, id: &RevisionId) -> Option<Arc<Leaf>> {
        let (rank, _) = self.find(id)?;
        self.live_leaves -= usize::from(rank == Rank::LiveLeaf);
        self.bodies.remove(&(rank, id.clone()))
    }

    fn count_holders(&mut self, blob: &Blob, by: isize) {
        if blob.bytes().is_none() {
            return;
        }
        let mut holders = 0_usize;
        if let Some((known, before)) = self.blobs.remove(blob.hash()) {
            self.blob_bytes -= known.length();
            holders = before;
        }
        holders = holders.saturating_add_signed(by);
        if holders > 0 {
            self.blob_bytes += blob.length();
            self.blobs.insert(*blob.hash(), (blob.clone(), holders));
        }
    }
}
