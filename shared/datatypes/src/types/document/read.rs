//! A reader sees the winner of each cell. Reading a field visits only the cells above and beneath it.

use core::ops::ControlFlow;
use std::borrow::Cow;

use super::field::Field;
use super::{FieldKind, Step, Tree};
use crate::value::{Visitor, part_of_set, visit_json};
use crate::{JsonText, Path, Pointer, VisibleValue};

/// Most documents fit, so that their text is allocated once.
const USUAL_TEXT_BYTES: usize = 1 << 10;

/// An object or a set of a document, or the document itself.
#[derive(Clone, Copy, Debug, Eq)]
pub struct VisibleField<'a> {
    tree: &'a Tree,
    path: &'a Path,
}

/// Compares the values, whatever tombstones their documents hold.
impl PartialEq for VisibleField<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.text(usize::MAX) == other.text(usize::MAX)
    }
}

impl VisibleField<'_> {
    /// Returns the JSON text, or `None` if it has more than `bytes_max` bytes. It reads no more than that.
    pub(crate) fn text(self, bytes_max: usize) -> Option<String> {
        let mut out = String::with_capacity(USUAL_TEXT_BYTES);
        self.tree.field(self.path).render(&mut out, bytes_max)?;
        Some(out)
    }

    /// Returns an object with only the members of these quoted names, or `None` for a set.
    pub(crate) fn with_members(self, names: &[String]) -> Option<JsonText> {
        let object = self.tree.field(self.path);
        if !object.is(&FieldKind::Object) {
            return None;
        }
        let mut out = String::from("{");
        for name in names {
            let member = object.child(&self.path.then(name));
            if member.exists() {
                out.extend([if out.len() > 1 { "," } else { "" }, name, ":"]);
                member.render(&mut out, usize::MAX)?;
            }
        }
        out.push('}');
        Some(JsonText::from_checked(&out))
    }

    /// Returns the value at `pointer`. A set there is cut after `elements_max` elements.
    pub(crate) fn at(self, pointer: &Pointer, elements_max: usize) -> Option<JsonText> {
        let mut names = pointer.segments();
        let field = self.tree.field(self.path).descend(&mut names);
        if field.is(&FieldKind::Set) {
            return part_of_set(field.elements(), names, elements_max);
        }
        field.value()?.to_json().at(names)
    }

    /// Does [`VisibleValue::visit_children`]. It reads no member of a container after the visit has ended.
    pub(crate) fn visit_children(self, pointer: &Pointer, visit: Visitor<'_>) -> ControlFlow<()> {
        let mut names = pointer.segments();
        let field = self.tree.field(self.path).descend(&mut names);
        if names.next().is_none() && (field.is(&FieldKind::Object) || field.is(&FieldKind::Set)) {
            return field.children().filter_map(|child| child.value()).try_for_each(visit);
        }
        visit_json(self.at(pointer, usize::MAX).as_ref(), visit)
    }
}

impl<'a> Field<'a> {
    /// Follows `names` through objects, and leaves the rest of them.
    fn descend<'n>(mut self, names: &mut impl Iterator<Item = Cow<'n, str>>) -> Self {
        while self.is(&FieldKind::Object)
            && let Some(name) = names.next()
        {
            self = self.member(&name);
        }
        self
    }

    /// Returns the field's value, if it has one.
    pub(super) fn value(&self) -> Option<VisibleValue<'a>> {
        let kind = self.kind()?;
        if *kind == FieldKind::Counter {
            Some(VisibleValue::of_sum(self.sum()))
        } else if kind.is_container() {
            let Cow::Borrowed(path) = self.path else { return None };
            Some(VisibleValue::Field(VisibleField { tree: self.tree, path }))
        } else {
            kind.value()
        }
    }

    /// Returns the exact value of a counter, or 0 if the field is none.
    pub(super) fn sum(&self) -> i128 {
        let shares = self.children().flat_map(|cell| cell.visible().collect::<Vec<_>>());
        shares.map(|share| share.value.kind.total()).fold(0, i128::saturating_add)
    }

    fn render(&self, out: &mut String, bytes_max: usize) -> Option<()> {
        if let Some(FieldKind::Value(text)) = self.kind() {
            out.push_str(text.as_str());
        } else if self.is(&FieldKind::Object) {
            out.push('{');
            let start = out.len();
            for (step, child) in self.children_except(|_| false) {
                if let Step::Member(name) = step {
                    if out.len() > start {
                        out.push(',');
                    }
                    out.push_str(name);
                    out.push(':');
                }
                child.render(out, bytes_max)?;
            }
            out.push('}');
        } else if self.is(&FieldKind::Set) {
            let mut separator = "";
            out.push('[');
            for element in self.elements() {
                out.extend([separator, element.as_str()]);
                if out.len() > bytes_max {
                    return None;
                }
                separator = ",";
            }
            out.push(']');
        } else {
            out.push_str(self.value()?.to_json().as_str());
        }
        (out.len() <= bytes_max).then_some(())
    }

    /// Returns the elements of a set. A number appears once, however many spellings it has.
    fn elements(&self) -> impl Iterator<Item = &JsonText> {
        let mut before: Option<&JsonText> = None;
        self.children().filter_map(|child| child.kind()?.text()).filter(move |element| {
            let before = before.replace(element);
            !before.is_some_and(|before| before.is_number() && before.is_equivalent(element))
        })
    }
}

impl FieldKind {
    /// Returns the total of a share, or else 0.
    pub(super) fn total(&self) -> i128 {
        if let Self::Share { total, .. } = self { *total } else { 0 }
    }
}
