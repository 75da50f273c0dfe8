//! The simulated engine stands in for JavaScript. It unites lists of numbers, and knows two sources.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use tombolo_datatypes::JsonText;
use tombolo_resolvers::{Engine, FoldError, Input, SourceError, Watchdog};

/// The source of a function that always has a result.
pub(crate) const TOTAL: &str = "total";
/// The source of a function that has no result for some inputs, and fails for others.
pub(crate) const PARTIAL: &str = "partial";

#[derive(Debug)]
pub(crate) struct SimulatedEngine;

/// Returns the numbers in the member `items` of `value`.
pub(crate) fn items(value: &Value) -> impl Iterator<Item = u64> {
    value["items"].as_array().into_iter().flatten().filter_map(Value::as_u64)
}

impl Engine for SimulatedEngine {
    fn check(&self, _: &str, _: Watchdog) -> Result<(), SourceError> {
        Ok(())
    }

    /// The result names its source and all its inputs, so that any difference between regions shows.
    fn fold(
        &self,
        source: &str,
        writes: &[Input],
        _: usize,
        _: Watchdog,
    ) -> Result<Option<JsonText>, FoldError> {
        let mut united = BTreeSet::new();
        for text in writes.iter().filter_map(|write| write.value.as_ref()) {
            united.extend(items(&serde_json::from_str(text.as_str()).unwrap_or_default()));
        }
        let inputs: Vec<_> = writes.iter().map(|write| write.written.dot.to_string()).collect();
        match (source, united.iter().sum::<u64>() % 4) {
            (PARTIAL, 0) => Ok(None),
            (PARTIAL, 1) => Err(FoldError("the function threw".to_owned())),
            _ => {
                let result = json!({ "items": united, "source": source, "inputs": inputs });
                Ok(Some(JsonText::from_checked(&result.to_string())))
            }
        }
    }
}
