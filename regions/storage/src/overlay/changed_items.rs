//! Background tasks, such as the compactor of texts, need to know which of their items a commit has changed.

use tombolo_datatypes::DataType;
use tombolo_replication::ItemKey;

/// The changed items of the [watched](DataType::is_watched) data types. An item may repeat.
#[derive(Debug, Default)]
pub struct ChangedItems([Vec<ItemKey>; DataType::ALL.len()]);

impl ChangedItems {
    pub(super) fn note(&mut self, data_type: DataType, item: &ItemKey) {
        let items = &mut self.0[data_type as usize];
        if data_type.is_watched() && items.last() != Some(item) {
            items.push(item.clone());
        }
    }

    /// Takes the items of one data type.
    pub fn take(&mut self, data_type: DataType) -> Vec<ItemKey> {
        core::mem::take(&mut self.0[data_type as usize])
    }
}
