//! A value made of fields from both writes of a conflict.
//!
//! Numbers keep their digits, and the kept write orders the fields. An array is one field, because
//! equal positions need not hold related elements.

use std::collections::BTreeMap;

use serde_json::Value;
use serde_json::value::RawValue;

use crate::data::difference::{FieldDifference, LEVELS};
use crate::data::json::{Json, decoded};
use crate::error::Error;

/// The differing fields that a page offers.
const ROWS: usize = 100;

/// The fields in which the writes differ.
#[derive(Default)]
pub(super) struct FieldPicks {
    /// Each field, and whether it comes from the lost write.
    pub(super) fields: Vec<(FieldDifference, bool)>,
    /// The number of further fields. They come from the kept write.
    pub(super) more: u64,
}

impl FieldPicks {
    /// Combines two values. `takes_lost` gets the position of each differing field.
    pub(super) fn of(
        kept: &Json,
        lost: &Json,
        takes_lost: &impl Fn(usize) -> bool,
    ) -> Result<(Self, Json), Error> {
        let mut combination = Self::default();
        let sides = [Some(kept.as_str()), Some(lost.as_str())];
        let text = combination.combine(&mut Vec::new(), sides, takes_lost);
        Ok((combination, Json::parse(&decoded::unescaped(&text.unwrap_or_default()))?))
    }

    fn combine(
        &mut self,
        path: &mut Vec<String>,
        [kept, lost]: [Option<&str>; 2],
        takes_lost: &impl Fn(usize) -> bool,
    ) -> Option<String> {
        let both = kept.zip(lost);
        let nested = both.filter(|_| path.len() < LEVELS);
        if let Some(members) = nested.and_then(|(kept, lost)| members(kept, lost)) {
            let mut texts = Vec::new();
            for (name, sides) in members {
                path.push(name.clone());
                let text = self.combine(path, sides, takes_lost);
                texts.extend(text.map(|text| format!("{}:{text}", Value::from(name))));
                path.pop();
            }
            return Some(format!("{{{}}}", texts.join(",")));
        }
        let differs = !both.is_some_and(|(kept, lost)| decoded::equal(kept, lost));
        if !differs || self.fields.len() == ROWS {
            self.more += u64::from(differs);
            return kept.map(str::to_owned);
        }
        let is_lost = takes_lost(self.fields.len());
        self.fields.push((FieldDifference::new(path, kept, lost), is_lost));
        if is_lost { lost } else { kept }.map(str::to_owned)
    }
}

type PickedMember<'a> = (String, [Option<&'a str>; 2]);

/// Pairs the members of two objects: first those of `kept` in its order, then the others.
fn members<'a>(kept: &'a str, lost: &'a str) -> Option<Vec<PickedMember<'a>>> {
    let read = |side| serde_json::from_str::<BTreeMap<String, &'a RawValue>>(side).ok();
    let mut kept = Vec::from_iter(read(kept)?);
    let mut lost = read(lost)?;
    // The values are slices of one text, so their addresses give their order.
    kept.sort_by_key(|(_, value)| value.get().as_ptr());
    let mut members = Vec::new();
    for (name, value) in kept {
        let other = lost.remove(&name).map(RawValue::get);
        members.push((name, [Some(value.get()), other]));
    }
    members.extend(lost.into_iter().map(|(name, value)| (name, [None, Some(value.get())])));
    Some(members)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn picked_fields_are_replaced_removed_and_added_with_all_their_digits() {
        let kept = r#"{"z":1.10,"é":{"b":1,"a":[1,2]},"old":null}"#;
        let lost = r#"{"new":18446744073709551617,"\u00e9":{"a":[3],"b":2},"z":1.1}"#;
        let [kept, lost] = [kept, lost].map(|text| Json::parse(text).unwrap());
        assert_eq!(FieldPicks::of(&kept, &lost, &|_| false).unwrap().1, kept);
        let (combination, value) = FieldPicks::of(&kept, &lost, &|at| at > 0).unwrap();
        let paths: Vec<_> = combination.fields.iter().map(|(field, _)| &field.path).collect();
        assert_eq!(paths, ["/é/b", "/é/a", "/old", "/new"]);
        assert_eq!(value.as_str(), r#"{"z":1.10,"é":{"b":1,"a":[3]},"new":18446744073709551617}"#);
    }

    #[test]
    fn fields_beyond_the_rows_are_kept() {
        let kept: Value = (0..=ROWS).map(|at| (format!("{at:03}"), 0)).collect();
        let [kept, lost] = [&kept.to_string(), "{}"].map(|text| Json::parse(text).unwrap());
        let (combination, value) = FieldPicks::of(&kept, &lost, &|_| true).unwrap();
        assert_eq!((combination.more, value.as_str()), (1, r#"{"100":0}"#));
    }
}
