//! A patch names operations and gives each an operand. The data type turns it into one `Operation`.

use std::collections::BTreeMap;

use crate::{DataType, Element};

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
    /// The data type has no operations.
    #[error("a {data_type} cannot be patched")]
    Unsupported {
        /// The table's data type.
        data_type: DataType,
    },
}

impl PatchError {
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
