//! Background tasks, such as the compactor of texts, need to know which of their items a commit has changed.

use tombolo_datatypes::DataType;
use tombolo_replication::ItemKey;

/// The changed items of the [watched](DataType::is_watched) data types. An item may repeat.
#[derive(Debug, Default)]
pub struct ChangedItems(Vec<(DataType, ItemKey)>);

impl ChangedItems {
    pub(super) fn note(&mut self, data_type: DataType, item: &ItemKey) {
        if data_type.is_watched() && self.0.last().is_none_or(|(_, last)| last != item) {
            self.0.push((data_type, item.clone()));
        }
    }

    /// Lists the items of one data type.
    pub fn of(&self, data_type: DataType) -> impl Iterator<Item = &ItemKey> {
        self.0.iter().filter(move |(of, _)| *of == data_type).map(|(_, item)| item)
    }
}
