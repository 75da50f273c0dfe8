//! This fixture keeps large items in a store of either engine. Its pages are tiny, so a few dozen leaves are large.

mod caching;
mod storing;

use core::ops::Range;
use std::sync::Arc;

use serde_json::json;
use tombolo_datatypes::redis::{Draft, Kind};
use tombolo_datatypes::{DataType, ItemState, JsonText, Operation, Path};
use tombolo_replication::ItemKey;

use crate::database::MemoryDatabase;
use crate::test_store::database::take_over;
use crate::test_store::{NEVER_SEALS, TestStore, item};
use crate::{CollectionUse, OverlayOptions};

pub(super) const PAGED_TYPES: [DataType; 3] = [DataType::Redis, DataType::Set, DataType::Document];
const TINY_PAGES: OverlayOptions =
    OverlayOptions { page_bytes: 64, recent_bytes_max: 0, ..NEVER_SEALS };

/// These pages are so large that every item is a row, as in the state of a release without pages.
const ONLY_ROWS: OverlayOptions = OverlayOptions { page_bytes: 1 << 20, ..TINY_PAGES };

/// Returns an operation that adds and removes numbered leaves. A register takes a value of a like size.
pub(super) fn edit(state: Arc<ItemState>, added: &[u32], removed: &[u32]) -> Operation {
    let removed = removed.iter().filter(|number| !added.contains(number));
    match state.data_type() {
        DataType::Redis => {
            let mut draft = Draft::new(Some(state), 0);
            for number in added {
                draft.insert(Kind::Hash, format!("{number:04}").as_bytes().into(), [7; 9].into());
            }
            for number in removed {
                draft.remove(&format!("{number:04}").as_bytes().into());
            }
            draft.into_operation().unwrap()
        }
        DataType::Set => {
            let element = |number: &u32| Path::from_checked(&number.to_string());
            Operation::Elements {
                added: added.iter().map(element).collect(),
                removed: removed.map(element).collect(),
            }
        }
        DataType::Document => {
            let added = added.iter().map(|number| (number.to_string(), json!(number)));
            let removed = removed.map(|number| (number.to_string(), json!(null)));
            let patch = json!({ "merge": added.chain(removed).collect::<serde_json::Map<_, _>>() });
            Operation::Patch(JsonText::parse(patch.to_string().as_bytes()).unwrap())
        }
        _ => Operation::Put(JsonText::string(&format!("{added:?}").repeat(64))),
    }
}

struct Fixture {
    region: TestStore,
    /// The database, unless the state is a file.
    database: Option<Arc<MemoryDatabase>>,
    options: OverlayOptions,
}

impl Fixture {
    /// Returns a store on each engine, with a table that is named for each data type.
    fn both(options: OverlayOptions) -> [Self; 2] {
        [None, Some(Arc::default())].map(|database| {
            let region = match &database {
                Some(database) => TestStore::leased(&take_over(database), options),
                None => TestStore::new(options),
            };
            let mut fixture = Self { region, database, options };
            for data_type in PAGED_TYPES.into_iter().chain([DataType::Register]) {
                fixture.region.define(data_type.name(), data_type);
            }
            fixture
        })
    }

    fn restart(self) -> Self {
        let region = match &self.database {
            Some(database) => TestStore::leased(&take_over(database), self.options),
            None => self.region.reopen(self.options),
        };
        Self { region, ..self }
    }

    fn item(&self, data_type: DataType, key: &str) -> ItemKey {
        item(self.region.leader.catalog().by_name(data_type.name()).unwrap().id, key)
    }

    /// Stages an [`edit`], and returns the new state.
    fn edit(&mut self, item: &ItemKey, added: Range<u32>, removed: Range<u32>) -> Arc<ItemState> {
        let data_type = self.region.leader.catalog().by_id(&item.table).unwrap().shape.data_type;
        let state = self.region.overlay.latest(item).unwrap();
        let state = state.unwrap_or_else(|| Arc::new(ItemState::new(data_type)));
        self.region
            .operate(item, edit(state, &added.collect::<Vec<_>>(), &removed.collect::<Vec<_>>()));
        self.region.overlay.latest(item).unwrap().unwrap()
    }

    /// Moves all writes into the state.
    fn store(&mut self) {
        if self.region.overlay.staged_records() > 0 {
            self.region.commit_and_install();
        }
        self.region.settle();
        if let Some(sealed) = self.region.overlay.seal_active() {
            self.region.install(&sealed);
        }
        self.region.settle();
    }

    fn get(&self, item: &ItemKey) -> Option<Arc<ItemState>> {
        self.region.view().get(item).unwrap()
    }

    fn count(&self, table: &str) -> u64 {
        self.region.view().snapshot.count_entries(table)
    }

    fn usage(&self) -> CollectionUse {
        self.region.view().collection_use()
    }
}
