//! Tests the formats: their exact bytes, their round trips and their refusals.

#![expect(clippy::unwrap_used, reason = "a failed unwrap fails the test, and says where")]

mod arbitrary;
mod golden;
mod hostile;
mod limits;
mod refusals;
mod relative;
mod replicated;
mod round_trip;
mod skimming;
