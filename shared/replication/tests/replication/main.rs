//! Tests conflicts, limits and numbers through the public interface.

#![expect(clippy::unwrap_used, reason = "a failed unwrap fails the test, and says where")]

mod conflicts;
mod limits;
mod one_number;
