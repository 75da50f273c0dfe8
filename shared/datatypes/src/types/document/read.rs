//! A reader sees the winner of each cell. Reading a field visits only the cells above and beneath it.

use super::field::Field;
use super::{FieldKind, Step, Tree};
use crate::{JsonText, Path, Pointer, VisibleValue};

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
        let mut out = String::new();
        self.tree.field(self.path).render(&mut out, bytes_max)?;
        Some(out)
    }

    /// Returns the value at `pointer`.
    pub(crate) fn at(self, pointer: &Pointer) -> Option<JsonText> {
        let mut field = self.tree.field(self.path);
        let mut names = pointer.segments();
        while field.is(&FieldKind::Object)
            && let Some(name) = names.next()
        {
            field = field.child(field.path.member(&name));
        }
        field.value()?.to_json().at(names)
    }
}

impl<'a> Field<'a> {
    /// Returns the field's value, if it has one.
    pub(super) fn value(&self) -> Option<VisibleValue<'a>> {
        let kind = self.kind()?;
        if *kind == FieldKind::Counter {
            Some(VisibleValue::of_sum(self.sum()))
        } else if kind.is_container() {
            let (path, _) = self.tree.subtree(&self.path).next()?;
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
        let is_object = self.is(&FieldKind::Object);
        if !is_object && !self.is(&FieldKind::Set) {
            out.push_str(self.value()?.to_json().as_str());
            return (out.len() <= bytes_max).then_some(());
        }
        out.push(if is_object { '{' } else { '[' });
        let mut before: Option<Self> = None;
        for child in self.children() {
            if let Some(before) = &before {
                if !is_object && before.is_same_element(&child) {
                    continue;
                }
                out.push(',');
            }
            if let Some(Step::Member(name)) = self.path.step_to(&child.path) {
                out.extend([name, ":"]);
            }
            child.render(out, bytes_max)?;
            before = Some(child);
        }
        out.push(if is_object { '}' } else { ']' });
        (out.len() <= bytes_max).then_some(())
    }

    /// True if both elements are one number in two spellings.
    fn is_same_element(&self, other: &Self) -> bool {
        let texts =
            self.kind().and_then(FieldKind::text).zip(other.kind().and_then(FieldKind::text));
        texts.is_some_and(|(one, other)| one.is_number() && one.is_equivalent(other))
    }
}

impl FieldKind {
    /// Returns the total of a share, or else 0.
    pub(super) fn total(&self) -> i128 {
        if let Self::Share { total, .. } = self { *total } else { 0 }
    }
}
