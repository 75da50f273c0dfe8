//! A document of 15 kB, with a long name above a thousand fields, becomes 7 MB of paths. So a request reserves memory
//! by the cells that its operations write, before it builds any.

use crate::json::{members, parts};
use crate::{DataType, Fields, ItemLimits, Operation, Path};

/// The memory of a set's element in the delta, in the encoder and in the state, without its text.
const ELEMENT_BYTES: usize = 512;
/// The memory of a document's field in the delta, in the encoder and in the state, without its text.
const FIELD_BYTES: usize = 768;
/// A text lies in the state, in the encoded delta and in the change.
const COPIES: usize = 3;

/// The cells that an operation writes.
#[derive(Default)]
struct Cells {
    count: usize,
    /// The length of their paths and values.
    bytes: usize,
    /// True if an array may be a set, with a cell for each element.
    has_sets: bool,
}

impl Operation {
    /// Estimates from above the memory of its delta, its encoding and its new cells.
    ///
    /// A put or a deletion that removes stored cells takes up to their memory in addition. The operations of Redis,
    /// revision trees and texts give 0, because their protocols reserve for them.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the others hold no JSON")]
    pub fn memory_bytes(&self, data_type: DataType, fields: &Fields, limits: &ItemLimits) -> usize {
        let is_set = data_type.is_set();
        let mut cells = Cells { has_sets: is_set || !fields.is_empty(), ..Cells::default() };
        match self {
            Self::Put(value) | Self::Load(value) if is_set || data_type.has_fields() => {
                cells.add_value(0, value.as_str());
            }
            Self::Put(value) => return COPIES * value.as_str().len(),
            Self::Patch(patch) => cells.add_patch(patch.as_str()),
            Self::Elements { added, removed } => {
                for element in added.iter().chain(removed) {
                    cells.add_value(0, element.text().as_str());
                }
            }
            _ => return 0,
        }
        // The building stops at the limit.
        let count = cells.count.min(limits.item_bytes_max / Path::OVERHEAD_BYTES);
        let bytes = cells.bytes.min(limits.item_bytes_max);
        count * if is_set { ELEMENT_BYTES } else { FIELD_BYTES } + COPIES * bytes
    }
}

impl Cells {
    fn add_value(&mut self, path_bytes: usize, value: &str) {
        // A counter has a second cell for its shares.
        let copies = 1 + usize::from(self.has_sets && path_bytes > 0);
        self.count += copies;
        self.bytes += copies * path_bytes;
        match value.as_bytes().first() {
            Some(b'{') => {
                let mut parts = parts(&value[1..]);
                while let Some((name, value)) = parts.next().zip(parts.next()) {
                    self.add_value(path_bytes + name.len() + 1, value);
                }
            }
            Some(b'[') if self.has_sets => {
                let count = parts(&value[1..]).count();
                self.count += count;
                self.bytes += count * path_bytes + 2 * value.len();
            }
            _ => self.bytes += value.len(),
        }
    }

    fn add_patch(&mut self, patch: &str) {
        for (operation, operand) in members(patch).into_iter().flatten() {
            if operation == "merge" {
                self.add_value(0, operand);
                continue;
            }
            let mut parts = parts(operand.get(1..).unwrap_or_default());
            while let Some(pointer) = parts.next() {
                let value = if operation == "unset" { None } else { parts.next() };
                // An escape may stand for a slash.
                let depth = pointer.bytes().filter(|byte| matches!(byte, b'/' | b'\\')).count();
                let path_bytes = pointer.len() + 2 * depth;
                let containers = depth.saturating_sub(1);
                self.count += containers;
                self.bytes += containers * path_bytes;
                self.add_value(path_bytes, value.unwrap_or_default());
            }
        }
    }
}
