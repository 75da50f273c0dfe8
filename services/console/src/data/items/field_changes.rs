//! An operator changes an issue's title, while its votes rise from 7 to 9. Writing the whole document back would
//! take two votes away. So the console compares the typed value with the shown one, and patches what differs.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use crate::data::json::decoded::{equal, unescaped};
use crate::data::json::{Json, child_pointer};
use crate::error::Error;

/// The operations that make an operator's changes to a document.
#[derive(Default)]
pub(super) struct FieldChanges {
    set: Vec<String>,
    unset: Vec<String>,
    increment: Vec<String>,
    add: Vec<String>,
    remove: Vec<String>,
    /// The fields to set or unset that someone else has changed too, with their present values.
    pub(super) contested: Vec<(String, String)>,
}

/// One field as the page showed it, as it was typed, and as it is now.
pub(super) type Versions<'a> = [Option<&'a Json>; 3];

impl FieldChanges {
    /// `declared` has the pointer and the type of each declared field.
    pub(super) fn of(versions: Versions<'_>, declared: &[(String, String)]) -> Result<Self, Error> {
        let mut changes = Self::default();
        let compared = changes.compare_members("", versions, declared);
        compared.ok_or_else(|| Error::Input("A document must be a JSON object.".to_owned()))?;
        Ok(changes)
    }

    /// True if it overwrites something. Increments and elements commute with other writes.
    pub(super) fn overwrites(&self) -> bool {
        !self.set.is_empty() || !self.unset.is_empty()
    }

    /// A fingerprint of the contested fields. A version would not do, because a busy counter changes that.
    pub(super) fn review(&self) -> String {
        let mut hasher = DefaultHasher::new();
        self.contested.hash(&mut hasher);
        hasher.finish().to_string()
    }

    /// The patch, unless nothing has changed.
    pub(super) fn body(&self) -> Option<String> {
        let mut operations = Vec::new();
        for (name, parts) in [
            ("set", &self.set),
            ("increment", &self.increment),
            ("add", &self.add),
            ("remove", &self.remove),
        ] {
            if !parts.is_empty() {
                operations.push(format!(r#""{name}":{{{}}}"#, parts.join(",")));
            }
        }
        if !self.unset.is_empty() {
            operations.push(format!(r#""unset":[{}]"#, self.unset.join(",")));
        }
        (!operations.is_empty()).then(|| format!("{{{}}}", operations.join(",")))
    }

    /// Returns `None` unless all versions are objects.
    fn compare_members(
        &mut self,
        pointer: &str,
        [shown, typed, current]: Versions<'_>,
        declared: &[(String, String)],
    ) -> Option<()> {
        let objects = [shown?.members()?, typed?.members()?, current?.members()?];
        let [shown, typed, _] = &objects;
        for name in shown.keys().chain(typed.keys().filter(|name| !shown.contains_key(*name))) {
            let versions = objects.each_ref().map(|members| members.get(name));
            self.compare(&child_pointer(pointer, name), versions, declared);
        }
        Some(())
    }

    fn compare(&mut self, pointer: &str, versions: Versions<'_>, declared: &[(String, String)]) {
        let [shown, typed, current] = versions;
        if is_same(shown, typed) {
            return;
        }
        let name = Json::text(pointer);
        let declaration = declared.iter().find(|(pattern, _)| fits(pattern, pointer));
        let merged = match declaration.map(|(_, data_type)| data_type.as_str()) {
            None => self.compare_members(pointer, versions, declared),
            Some("counter") => self.compare_counter(&name, versions),
            Some("set") => self.compare_set(&name, versions),
            Some(_) => None,
        };
        if merged.is_some() || is_same(typed, current) {
            return;
        }
        if !is_same(shown, current) {
            self.contested
                .push((pointer.to_owned(), current.map(Json::to_string).unwrap_or_default()));
        }
        match typed {
            Some(value) => self.set.push(format!("{name}:{value}")),
            None => self.unset.push(name.to_string()),
        }
    }

    fn compare_counter(&mut self, name: &Json, versions: Versions<'_>) -> Option<()> {
        let [shown, typed, current] = versions.map(|value| value?.as_str().parse::<i64>().ok());
        let amount = current.and(typed)?.checked_sub(shown?)?;
        self.increment.push(format!("{name}:{amount}"));
        Some(())
    }

    fn compare_set(&mut self, name: &Json, [shown, typed, current]: Versions<'_>) -> Option<()> {
        let [added, removed] = element_changes(shown?, current.and(typed)?)?;
        for (operation, elements) in [(&mut self.add, added), (&mut self.remove, removed)] {
            if !elements.is_empty() {
                operation.push(format!("{name}:[{elements}]"));
            }
        }
        Some(())
    }
}

/// The added and the removed elements between commas, if both values are arrays.
pub(super) fn element_changes(shown: &Json, typed: &Json) -> Option<[String; 2]> {
    let elements = |array: &Json| -> Option<BTreeSet<String>> {
        Some(array.elements()?.iter().map(|element| unescaped(element.as_str())).collect())
    };
    let shown = elements(shown)?;
    let typed = elements(typed)?;
    let differences = [typed.difference(&shown), shown.difference(&typed)];
    Some(differences.map(|elements| elements.cloned().collect::<Vec<_>>().join(",")))
}

fn is_same(left: Option<&Json>, right: Option<&Json>) -> bool {
    match (left, right) {
        (Some(left), Some(right)) => equal(left.as_str(), right.as_str()),
        _ => left == right,
    }
}

/// In a declaration, `*` stands for any name.
fn fits(pattern: &str, pointer: &str) -> bool {
    let mut names = pointer.split('/');
    pattern.split('/').all(|part| names.next().is_some_and(|name| part == "*" || part == name))
        && names.next().is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn changes(texts: [&str; 3]) -> FieldChanges {
        let declared = [("/*/n", "counter"), ("/tags", "set"), ("/whole", "register")];
        let declared = declared.map(|(pointer, name)| (pointer.to_owned(), name.to_owned()));
        let values = texts.map(|text| Json::parse(text).unwrap());
        FieldChanges::of(values.each_ref().map(Some), &declared).unwrap()
    }

    #[test]
    fn each_changed_field_gets_the_operation_of_its_type() {
        let shown = r#"{"a/b":{"n":7,"x":1},"tags":["p","q"],"whole":{"a":1,"b":1},"old":1}"#;
        let typed = r#"{"a/b":{"n":8,"x":1},"tags":["q","r"],"whole":{"a":1,"b":2},"new":null}"#;
        let changes = changes([shown, typed, &shown.replace(r#"7,"x":1"#, r#"9,"x":2"#)]);
        let expected = concat!(
            r#"{"set":{"/whole":{"a":1,"b":2},"/new":null},"increment":{"/a~1b/n":1},"#,
            r#""add":{"/tags":["r"]},"remove":{"/tags":["p"]},"unset":["/old"]}"#
        );
        assert_eq!(changes.body().unwrap(), expected);
        assert!(changes.contested.is_empty());
    }

    #[test]
    fn removing_an_object_that_has_grown_is_contested() {
        assert_eq!(
            changes([r#"{"a":{"x":1}}"#, "{}", r#"{"a":{"x":1,"y":2}}"#]).contested[0].0,
            "/a"
        );
    }
}
