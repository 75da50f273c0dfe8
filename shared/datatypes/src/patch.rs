//! A patch names operations and gives each an operand. The data type turns it into one `Operation`.

use std::collections::BTreeMap;

use crate::{DataType, Element, JsonFault, JsonText, Pointer, PointerError};

/// The operands by operation. Each is validated, compact JSON.
pub type Patch<'a> = BTreeMap<&'a str, &'a str>;

/// The reason why a patch is invalid. Messages quote at most 80 characters of it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PatchError {
    /// An operand has the wrong form.
    #[error("`{operation}` needs {expected}, not {}", excerpt(given))]
    WrongOperand {
        /// The operation's name.
        operation: &'static str,
        /// The right form, in words.
        expected: &'static str,
        /// The operand.
        given: String,
    },
    /// Two operations exclude each other.
    #[error("`{}` and `{}` cannot be combined", operations[0], operations[1])]
    Exclusive {
        /// Their names.
        operations: [&'static str; 2],
    },
    /// One element is both added and removed.
    #[error("{} is in both `add` and `remove`", excerpt(element.text().as_str()))]
    AddedAndRemoved {
        /// The element.
        element: Element,
    },
    /// A number exceeds every possible change of the value.
    #[error("the number is too large")]
    NumberTooLarge,
    /// A name is no pointer to a field.
    #[error(transparent)]
    BadPointer(#[from] PointerError),
    /// The operations together are no valid JSON.
    #[error("the object of operations is invalid: {0}")]
    Json(JsonFault),
    /// Two operations name one field, or a field and another within it.
    #[error("another operation names this field, or one above or beneath it")]
    Overlap,
    /// A field's pointer and its value together nest too deep.
    #[error("the document would nest deeper than {max} levels", max = JsonText::DEPTH_MAX)]
    TooDeep,
    /// The operation on one field is invalid.
    #[error("field {pointer:?}: {error}")]
    AtField {
        /// The start of the field's pointer.
        pointer: String,
        /// The reason.
        error: Box<PatchError>,
    },
    /// The data type has no operations.
    #[error("a {} cannot be patched", data_type.noun())]
    Unsupported {
        /// The table's data type.
        data_type: DataType,
    },
}

impl PatchError {
    pub(crate) fn at(self, pointer: &Pointer) -> Self {
        Self::AtField {
            pointer: pointer.as_str().chars().take(200).collect(),
            error: Box::new(self),
        }
    }

    pub(crate) fn operand(operation: &'static str, expected: &'static str, given: &str) -> Self {
        Self::WrongOperand { operation, expected, given: given.to_owned() }
    }
}

/// Returns the start of a client's JSON, with control characters escaped.
fn excerpt(json: &str) -> String {
    let escaped = |letter: char| {
        if letter.is_control() { format!("\\u{:04x}", u32::from(letter)) } else { letter.into() }
    };
    json.chars().take(80).map(escaped).collect()
}
