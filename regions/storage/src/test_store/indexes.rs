//! These methods of the fixture define and search indexes, and run the materializer's slices.

use std::sync::Arc;

use tombolo_datatypes::{DataType, JsonText, Operation, Pointer};
use tombolo_replication::index::{Direction, Index, IndexSearch};
use tombolo_replication::leader::{TableCommand, TableOperation};
use tombolo_replication::{
    Consistency, IndexDefinition, ItemKey, Reconfiguration, Schema, Strategy, TableId, TableName,
    TableShape,
};
use tombolo_resolvers::ResolverKind;

use super::TestStore;
use crate::{KeyRange, View};

/// Returns a schema with the index `i` on `fields`, or without an index if there are none.
fn schema(fields: &[&str]) -> Arc<Schema> {
    let fields: Vec<_> = fields.iter().map(|field| Pointer::parse(field).unwrap()).collect();
    let index = (!fields.is_empty()).then(|| ("i".to_owned(), IndexDefinition { fields }));
    Arc::new(Schema { indexes: index.into_iter().collect(), ..Schema::default() })
}

impl TestStore {
    /// Defines a table of siblings with the index `i` on `fields`.
    pub(crate) fn define_indexed(&mut self, name: &str, fields: &[&str]) -> TableId {
        let shape = TableShape {
            data_type: DataType::Register,
            resolver: ResolverKind::Siblings,
            strategy: Strategy::MultiLeader,
            consistency: Consistency::Eventual,
            schema: schema(fields),
        };
        let change = self.leader.define(1, &TableName::new(name).unwrap(), &shape);
        TableId(self.stage(change.unwrap().unwrap(), None).change.dot)
    }

    /// Replaces the index `i`, or drops it if there are no `fields`.
    pub(crate) fn set_index(&mut self, name: &str, fields: &[&str]) {
        let change =
            Reconfiguration::Schema { schema: schema(fields), strategy: None, consistency: None };
        let name = TableName::new(name).unwrap();
        let operation = TableOperation::Reconfigure(Box::new(change));
        let command = TableCommand { name, operation, condition: None, request: None };
        if let Some(change) = self.leader.decide_table(1, command).unwrap() {
            self.stage(change, None);
        }
    }

    pub(crate) fn put_json(&mut self, item: &ItemKey, text: &str) {
        self.operate(item, Operation::Put(JsonText::parse(text.as_bytes()).unwrap()));
    }

    /// Writes and installs one slice. Returns false if none is due.
    pub(crate) fn slice(&mut self) -> bool {
        let begins = self.overlay.begin_slice();
        if begins {
            self.overlay.install(self.materializer.write_slice().unwrap());
        }
        begins
    }

    /// Lets the materializer work until it is idle. Returns the number of slices.
    pub(crate) fn settle(&mut self) -> usize {
        while let Some(sealed) = self.overlay.next_layer() {
            self.install(&sealed);
        }
        core::iter::from_fn(|| self.slice().then_some(())).count()
    }
}

impl View {
    /// Returns the key of each entry of the index `i`, or `None` for an entry that is not listed.
    pub(crate) fn examined(&self, table: TableId, within: &KeyRange) -> Vec<Option<String>> {
        let index = Index::named(self.catalog.by_id(&table).unwrap(), "i").unwrap();
        let search = IndexSearch::new(index, &[], [None, None], Direction::Ascending).unwrap();
        let rows = self.search(table, &search, within, None).unwrap();
        rows.filter_map(Result::unwrap).map(|row| Some(row.item?.0.as_str().to_owned())).collect()
    }

    /// Returns the number of entries that the state file has in all its indexes.
    pub(crate) fn stored_entries(&self) -> u64 {
        self.snapshot.count_entries("index-")
    }
}
