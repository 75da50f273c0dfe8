//! The answer to a rehearsal, as differences. The command line shows the same ones.

use tombolo_bodies::resolvers::RehearsedItemBody;

use super::difference::{FieldDifference, ValueDifference};
use super::json::{Json, excerpt};

/// A contested item as it reads now, and as it would read with a function.
pub type RehearsedItem = RehearsedItemBody<Json>;

/// The effect that a function would have on an item.
pub trait RehearsedItemExt {
    /// Up to `rows` fields that would change, with their present content on the left. Siblings and deletions
    /// differ as a whole. An item with an error has no differences.
    fn difference(&self, rows: usize) -> ValueDifference;
    /// Returns true if the function would change what the item reads as.
    fn changes(&self) -> bool;
    /// An excerpt of the present value or siblings; none if the item is deleted.
    fn now(&self) -> Option<String>;
}

impl RehearsedItemExt for RehearsedItem {
    fn difference(&self, rows: usize) -> ValueDifference {
        let is_among = |some: &[Json], all: &[Json]| some.iter().all(|value| all.contains(value));
        let now = &self.now_siblings;
        let would_be = &self.would_be_siblings;
        if now.is_empty() && would_be.is_empty() && self.error.is_none() {
            return ValueDifference::between(self.now.as_ref(), self.would_be.as_ref(), rows);
        }
        if self.error.is_some() || is_among(now, would_be) && is_among(would_be, now) {
            return ValueDifference::default();
        }
        let left = self.now();
        let right = summary(self.would_be.as_ref(), would_be);
        ValueDifference {
            fields: vec![FieldDifference { path: String::new(), left, right }],
            more: 0,
        }
    }

    fn changes(&self) -> bool {
        !self.difference(1).fields.is_empty()
    }

    fn now(&self) -> Option<String> {
        summary(self.now.as_ref(), &self.now_siblings)
    }
}

fn summary(value: Option<&Json>, siblings: &[Json]) -> Option<String> {
    if siblings.is_empty() {
        return value.map(Json::excerpt);
    }
    let values: Vec<_> = siblings.iter().map(Json::as_str).collect();
    Some(excerpt(&format!("siblings: {}", values.join(", "))))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(members: &str) -> Vec<String> {
        let item: RehearsedItem =
            serde_json::from_str(&format!(r#"{{"key":"k",{members}}}"#)).unwrap();
        let fields = item.difference(9).fields;
        assert_eq!(item.changes(), !fields.is_empty());
        let row = |it: FieldDifference| {
            [it.path, it.left.unwrap_or_default(), it.right.unwrap_or_default()].join("|")
        };
        fields.into_iter().map(row).collect()
    }

    #[test]
    fn values_differ_by_field_and_all_else_as_a_whole() {
        assert_eq!(rows(r#""now":{"a":1,"b":2},"would_be":{"b":3,"a":1}"#), ["/b|2|3"]);
        assert_eq!(rows(r#""now_deleted":true,"would_be":null"#), ["||null"]);
        assert_eq!(rows(r#""now_siblings":[1,2],"would_be":3"#), ["|siblings: 1, 2|3"]);
        assert_eq!(rows(r#""now":2,"would_be_siblings":[1,2]"#), ["|2|siblings: 1, 2"]);
    }

    #[test]
    fn equal_values_equal_siblings_and_errors_change_nothing() {
        for members in [
            r#""now":{"a":1,"b":2},"would_be":{"b":2,"a":1}"#,
            r#""now_siblings":[1,2],"would_be_siblings":[2,1]"#,
            r#""now":1,"error":"thrown""#,
        ] {
            assert_eq!(rows(members), [""; 0], "{members}");
        }
    }
}
