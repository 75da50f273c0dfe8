//! This engine keeps a database in memory, for tests and simulated worlds.

use core::ops::Bound;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::{Mutex, MutexGuard};

use super::{
    Area, Database, DatabaseError, DatabaseReader, Fence, KeyValue, Page, Selection, StoredLease,
    WriteSet,
};

/// A database in memory.
#[derive(Debug, Default)]
pub struct MemoryDatabase {
    content: Mutex<DatabaseContent>,
    /// A restore replaces it, which ends the pins.
    server: Mutex<Arc<()>>,
}

#[derive(Debug)]
struct PinnedRevision {
    copy: MemoryDatabase,
    server: Weak<()>,
}

#[derive(Clone, Debug, Default)]
struct DatabaseContent {
    holder: u64,
    /// Copies share an area until it is written.
    areas: [Arc<AreaContent>; Area::ALL.len()],
}

#[derive(Clone, Debug, Default)]
struct AreaContent {
    revision: u64,
    entries: BTreeMap<Arc<[u8]>, Arc<[u8]>>,
}

impl MemoryDatabase {
    /// Returns a copy that later writes do not change.
    #[must_use]
    pub fn copy(&self) -> Self {
        Self { content: Mutex::new(self.lock().clone()), server: Mutex::default() }
    }

    /// Replaces everything by the content of `copy`, and ends all pins.
    pub fn restore(&self, copy: &Self) {
        let content = copy.lock().clone();
        let mut server = self.server.lock();
        (*server, *self.lock()) = (Arc::default(), content);
    }

    fn lock(&self) -> MutexGuard<'_, DatabaseContent> {
        self.content.lock()
    }
}

impl DatabaseContent {
    fn lease(&self) -> StoredLease {
        StoredLease { holder: self.holder, revision: self.areas[Area::Nodes as usize].revision }
    }

    fn area(&mut self, area: Area) -> &mut AreaContent {
        Arc::make_mut(&mut self.areas[area as usize])
    }

    fn check(&self, fence: Fence<'_>) -> Result<(), DatabaseError> {
        let last = self.areas[Area::Journal as usize].entries.keys().next_back();
        let has_journal = last.map_or(&[][..], |key| key) >= fence.journal_key;
        if self.holder == fence.holder && has_journal { Ok(()) } else { Err(DatabaseError::Fenced) }
    }
}

impl AreaContent {
    fn write(&mut self, entries: &[KeyValue]) {
        self.entries.extend(entries.iter().map(|(key, value)| (key[..].into(), value[..].into())));
    }
}

impl DatabaseReader for MemoryDatabase {
    fn read(
        &self,
        area: Area,
        selection: Selection<'_>,
        bytes_max: usize,
    ) -> Result<Page, DatabaseError> {
        let content = self.lock();
        let AreaContent { revision, entries } = &*content.areas[area as usize];
        let found: Vec<_> = match selection {
            Selection::Keys(keys) => {
                keys.iter().filter_map(|key| entries.get_key_value(&key[..])).collect()
            }
            Selection::Range { start, end, is_descending, limit } => {
                let range = entries
                    .range::<[u8], _>((Bound::Included(start), Bound::Excluded(end.max(start))));
                if is_descending {
                    range.rev().take(limit).collect()
                } else {
                    range.take(limit).collect()
                }
            }
        };
        let mut page = Page { revision: *revision, entries: Vec::new() };
        let mut bytes = 0;
        for (key, value) in found {
            page.entries.push((key.to_vec(), value.to_vec()));
            bytes += value.len();
            if bytes >= bytes_max {
                break;
            }
        }
        Ok(page)
    }
}

impl DatabaseReader for PinnedRevision {
    fn read(
        &self,
        area: Area,
        selection: Selection<'_>,
        bytes_max: usize,
    ) -> Result<Page, DatabaseError> {
        if self.server.strong_count() == 0 {
            return Err(DatabaseError::Unavailable("it was restored".to_owned()));
        }
        self.copy.read(area, selection, bytes_max)
    }
}

impl Database for MemoryDatabase {
    fn lease(&self) -> Result<StoredLease, DatabaseError> {
        Ok(self.lock().lease())
    }

    fn transfer(&self, expected: StoredLease, holder: u64) -> Result<(), DatabaseError> {
        let mut content = self.lock();
        if content.lease() != expected {
            return Err(DatabaseError::Fenced);
        }
        content.holder = holder;
        content.area(Area::Nodes).revision += 1;
        Ok(())
    }

    fn append(&self, fence: Fence<'_>, entries: &[KeyValue]) -> Result<(), DatabaseError> {
        let mut content = self.lock();
        content.check(fence)?;
        content.area(Area::Journal).write(entries);
        Ok(())
    }

    fn commit(
        &self,
        fence: Fence<'_>,
        area: Area,
        revision: u64,
        writes: &WriteSet,
    ) -> Result<(), DatabaseError> {
        let mut content = self.lock();
        content.check(fence)?;
        let area = content.area(area);
        if !(area.revision..=area.revision + 1).contains(&revision) {
            return Err(DatabaseError::Fenced);
        }
        area.revision = revision;
        for range in &writes.cleared {
            area.entries.retain(|key, _| !(&range.start[..]..&range.end[..]).contains(&&**key));
        }
        for key in &writes.removed {
            area.entries.remove(&key[..]);
        }
        area.write(&writes.written);
        Ok(())
    }

    fn announce(&self, key: &[u8], value: Option<&[u8]>) -> Result<(), DatabaseError> {
        let mut content = self.lock();
        let entries = &mut content.area(Area::Nodes).entries;
        match value {
            Some(value) => entries.insert(key.into(), value.into()),
            None => entries.remove(key),
        };
        Ok(())
    }

    fn pin(&self) -> Result<Box<dyn DatabaseReader>, DatabaseError> {
        Ok(Box::new(PinnedRevision {
            server: Arc::downgrade(&self.server.lock()),
            copy: self.copy(),
        }))
    }
}
