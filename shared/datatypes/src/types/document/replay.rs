//! A delta converts back to an operation, so that a stranded write can be shown and sent again.

use std::collections::BTreeMap;

use super::{DocumentDelta, FieldKind, Step};
use crate::json::{escaped, object};
use crate::{JsonText, Operation, Path};

impl DocumentDelta {
    /// Returns a patch with the effect of this delta, which does not delete the document.
    pub(super) fn to_operation(&self) -> Operation {
        let mut increments = BTreeMap::new();
        let mut unset = Vec::new();
        let mut elements: [BTreeMap<String, Vec<&str>>; 2] = Default::default();
        let mut merge = PatchNode::default();
        let mut set = Vec::new();
        for (path, kind) in self.writes() {
            let parent = || path.parent().map(|it| it.pointer()).unwrap_or_default();
            match (path.last_step(), kind) {
                (Some(Step::Element(element)), _) => {
                    let at = usize::from(*kind == FieldKind::Removal);
                    elements[at].entry(parent()).or_default().push(element);
                }
                (_, FieldKind::Share { by, .. }) => {
                    let sum: &mut i128 = increments.entry(parent()).or_default();
                    *sum = sum.saturating_add(*by);
                }
                (_, FieldKind::Set) => drop(elements[0].entry(path.pointer()).or_default()),
                (Some(Step::Deletions), _)
                    if path.deleted().is_some_and(|it| self.has_write(&it)) => {}
                (_, FieldKind::Removal) => unset.push(escaped(&path.pointer())),
                (_, FieldKind::Counter) => {}
                (_, kind) => match kind.text().map(JsonText::as_str) {
                    // A merge would remove the field, or keep its other members.
                    Some(text) if text == "null" || text.starts_with('{') => {
                        set.push((path.pointer(), text));
                    }
                    _ => merge.insert(path, kind.text()),
                },
            }
        }
        let array = |texts: &[&str]| format!("[{}]", texts.join(","));
        let [add, remove] =
            elements.map(|sets| object(sets.iter().map(|(set, texts)| (set, array(texts)))));
        let operations = [
            ("set", object(set)),
            ("increment", object(increments.iter().map(|(path, by)| (path, by.to_string())))),
            ("add", add),
            ("remove", remove),
            ("unset", format!("[{}]", unset.join(","))),
        ];
        let operations = operations.into_iter().filter(|(_, operand)| operand.len() > 2);
        let patch = object([("merge", merge.text())].into_iter().chain(operations));
        Operation::Patch(JsonText::from_checked(&patch))
    }

    fn writes(&self) -> impl Iterator<Item = (&Path, &FieldKind)> {
        self.touched.iter().filter_map(|(path, touch)| Some((path, &touch.content.as_ref()?.kind)))
    }

    fn has_write(&self, path: &Path) -> bool {
        self.touched.get(path).is_some_and(|touch| touch.content.is_some())
    }
}

/// A merge patch: a value, or else an object.
#[derive(Default)]
struct PatchNode<'a> {
    value: Option<&'a JsonText>,
    members: BTreeMap<String, PatchNode<'a>>,
}

impl<'a> PatchNode<'a> {
    fn insert(&mut self, path: &Path, value: Option<&'a JsonText>) {
        path.names()
            .fold(self, |merge, name| merge.members.entry(name.into()).or_default())
            .value = value;
    }

    fn text(&self) -> String {
        let members = || object(self.members.iter().map(|(name, merge)| (name, merge.text())));
        self.value.map_or_else(members, |value| value.as_str().to_owned())
    }
}
