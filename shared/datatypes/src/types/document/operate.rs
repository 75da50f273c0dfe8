//! An operation walks the document along the table's declarations, and writes the fields that it changes.

use std::collections::BTreeSet;

use super::declared::{Declared, ValueSource};
use super::delta_builder::{DeltaBuilder, Target};
use super::edit::{Edits, FieldEdit};
use super::field::Field;
use super::{DocumentDelta, FieldKind, NEUTRAL, Step};
use crate::fields::FieldType;
use crate::json::members;
use crate::types::counter::{parse_integer, stays_in_range};
use crate::types::set::scalars;
use crate::{DataType, Element, JsonText, Operation, OperationError, Path, VisibleValue};

/// The end of the message that refuses an operation on an unconverted field.
const STILL_PLAIN: &str = "holds a plain value from before its declaration; `set` or `unset` it first, in one region only";

type Drafted = Result<(), OperationError>;

impl<'a> DeltaBuilder<'a> {
    #[expect(clippy::wildcard_enum_match_arm, reason = "it refuses the operations of other types")]
    pub(super) fn operate(
        mut self,
        operation: &Operation,
    ) -> Result<DocumentDelta, OperationError> {
        let is_load = matches!(operation, Operation::Load(_));
        let source = if is_load { ValueSource::Export } else { ValueSource::Client };
        let declared = Declared::new(&self.basis.fields, source);
        let mut top = self.top();
        let value = top.field.value();
        let is_neutral = matches!(operation, Operation::Patch(it) if it.as_str() == NEUTRAL);
        // Rival claims must not merge. Each deletes the document first, so the latest wins whole.
        if self.basis.is_claim && (value.is_none() || is_neutral) {
            top = self.renew()?;
            if let Some(value) = value {
                let declared = Declared::new(&self.basis.fields, ValueSource::Document);
                self.put(&top, &declared, value.to_json().as_str())?;
                return self.finish(true);
            }
        }
        match operation {
            Operation::Put(value) | Operation::Load(value) if value.as_str().starts_with('{') => {
                self.close_conflicts();
                self.put(&top, &declared, value.as_str())?;
            }
            Operation::Put(_) | Operation::Load(_) => {
                return Err(OperationError::WrongValue { data_type: DataType::Document });
            }
            Operation::Patch(patch) => {
                let edits = Edits::parse(patch.as_str())?;
                self.edit(&top, &declared, FieldEdit::Members(edits.members()))?;
            }
            Operation::Delete if value.is_none() => return Err(OperationError::NoSuchItem),
            Operation::Delete => self.delete(&top.field.path)?,
            Operation::Settle(settlement) => self.restore(settlement)?,
            _ => return Err(operation.unsupported_by(DataType::Document)),
        }
        self.finish(*operation != Operation::Delete)
    }

    /// Writes the parts of `value` that differ from the field, and removes those that it lacks.
    fn put(&mut self, target: &Target<'a>, declared: &Declared<'_>, value: &str) -> Drafted {
        let field = &target.field;
        let wrong =
            |expected| OperationError::WrongFieldValue { pointer: named(&field.path), expected };
        let text = || JsonText::from_checked(value);
        let field_type = declared.type_for(field, value);
        let members = members(value);
        let stays_object = field_type.is_none() && members.is_some();
        let ends = |kind: &FieldKind| match kind.declared_type() {
            None => *kind == FieldKind::Object && !stays_object,
            held => held != field_type,
        };
        if field.kind().is_some_and(ends) {
            self.delete(&field.path)?;
        }
        let kind = match (field_type, members) {
            (None, Some(members)) => {
                let object = self.open(target, FieldKind::Object);
                let mut listed = Vec::new();
                for (name, value) in members {
                    let member = self.visit(&object, field.member(&name))?;
                    let declared = declared.member(&name);
                    // Otherwise two regions that save other fields would both convert this one, and double it.
                    if !declared.repeats_plain(&member.field, value) {
                        self.put(&member, &declared, value)?;
                    }
                    if member.field.exists() {
                        listed.push(member.field.path);
                    }
                }
                // The object has no cells but its own and those of the listed members.
                if self.tree.subtree(&field.path).nth(1 + listed.len()).is_none() {
                    return Ok(());
                }
                listed.sort_unstable();
                let is_listed =
                    |path: &Path| listed.binary_search_by(|it| (**it).cmp(path)).is_ok();
                return self.unset_children(&object, &is_listed);
            }
            (Some(FieldType::Counter), _) => {
                let to = parse_integer("put", value)
                    .map_err(|_| wrong("an integer within ±(2^53 - 1)"))?;
                let by = i128::from(to).saturating_sub(field.sum());
                let is_unchanged = by == 0 && field.is(&FieldKind::Counter);
                return if is_unchanged { Ok(()) } else { self.increment(target, by) };
            }
            (Some(FieldType::Set), _) => {
                let listed = scalars(&text()).ok_or_else(|| wrong("an array of scalars"))?;
                return self.put_elements(target, &Element::distinct(listed));
            }
            (Some(FieldType::Max), _) => FieldKind::Max(text()),
            (Some(FieldType::Min), _) => FieldKind::Min(text()),
            (None | Some(FieldType::Register), _) => match field.kind() {
                Some(FieldKind::Value(held)) if held.as_str() == value => return Ok(()),
                _ => FieldKind::Value(text()),
            },
        };
        if !field.is(&kind) {
            self.write(target, kind);
        }
        Ok(())
    }

    fn edit(
        &mut self,
        target: &Target<'a>,
        declared: &Declared<'_>,
        edit: FieldEdit<'_>,
    ) -> Drafted {
        let field = &target.field;
        let wrong = |cause| OperationError::WrongField { pointer: named(&field.path), cause };
        let text = field.kind().and_then(FieldKind::text).map(JsonText::as_str);
        let creates = edit.creates();
        let mut open = |kind| if creates { self.open(target, kind) } else { self.enter(target) };
        let field_type = declared.type_of(field);
        let is_plain = field_type.is_some_and(|declared| field.predates(declared));
        match (edit, field_type) {
            (FieldEdit::Put(value), _) => self.put(target, declared, value),
            (FieldEdit::Unset, _) => self.unset(target),
            (FieldEdit::Increment(_) | FieldEdit::Members(_), Some(FieldType::Counter))
            | (FieldEdit::Elements { .. } | FieldEdit::Members(_), Some(FieldType::Set))
                if is_plain =>
            {
                Err(wrong(STILL_PLAIN))
            }
            (FieldEdit::Increment(by), Some(FieldType::Counter)) => {
                self.increment(target, by.into())
            }
            (FieldEdit::Increment(_), _) => Err(wrong("is not declared as a counter")),
            (FieldEdit::Elements { added, removed }, Some(FieldType::Set)) => {
                let set = open(FieldKind::Set);
                for element in removed.iter().flat_map(|it| field.spellings(it)) {
                    let element = self.child(&set, &element)?;
                    self.unset(&element)?;
                }
                added.iter().try_for_each(|element| self.add(&set, element))
            }
            (FieldEdit::Elements { .. }, _) => Err(wrong("is not declared as a set")),
            (FieldEdit::Members(members), None) if !members.is_merge() && text.is_some() => {
                Err(wrong("is not an object"))
            }
            (FieldEdit::Members(members), None) => {
                let object = open(FieldKind::Object);
                members.expand()?.into_iter().try_for_each(|(name, edit)| {
                    let member = self.visit(&object, field.member(&name))?;
                    self.edit(&member, &declared.member(&name), edit)
                })
            }
            (FieldEdit::Members(_), Some(FieldType::Counter | FieldType::Set)) => {
                Err(wrong("is not an object"))
            }
            (
                edit @ FieldEdit::Members(_),
                Some(FieldType::Register | FieldType::Max | FieldType::Min),
            ) => {
                // An older object becomes one value. Its deletion comes first, because that bounds the work.
                if field.is(&FieldKind::Object) {
                    self.delete(&field.path)?;
                }
                let before = field.value().map(VisibleValue::to_json);
                let after = edit.apply_to(before.as_ref().map(JsonText::as_str), &|| {
                    Path::clone(&field.path)
                })?;
                after.map_or(Ok(()), |after| self.put(target, declared, &after))
            }
        }
    }

    fn unset(&mut self, target: &Target<'a>) -> Drafted {
        let field = &target.field;
        let needs_deletion = field.kind().is_some_and(FieldKind::needs_deletion);
        if needs_deletion {
            self.delete(&field.path)?;
        }
        // An undeclared field may concurrently take a plain value, which then competes with the removal.
        if field.exists() && (!needs_deletion || field.is(&FieldKind::Object)) {
            self.write(target, FieldKind::Removal);
        }
        Ok(())
    }

    /// Removes the members or elements of an open container, except those that `stay`.
    fn unset_children(&mut self, open: &Target<'a>, stays: &dyn Fn(&Path) -> bool) -> Drafted {
        for (_, child) in open.field.children_except(stays) {
            let child = self.visit(open, child)?;
            self.unset(&child)?;
        }
        Ok(())
    }

    fn increment(&mut self, target: &Target<'a>, by: i128) -> Drafted {
        if !stays_in_range(target.field.sum(), by) {
            return Err(OperationError::FieldOverflow { pointer: named(&target.field.path) });
        }
        let counter = self.open(target, FieldKind::Counter);
        let shares = self.child(&counter, &counter.field.path.shares())?;
        let own = shares.field.visible().filter(|it| it.dot.replica == self.author).last();
        let total = own.map_or(0, |own| own.value.kind.total()).saturating_add(by);
        let replaced = own.map(|own| own.dot).into_iter().collect();
        self.write_over(&shares, FieldKind::Share { total, by }, replaced);
        Ok(())
    }

    fn put_elements(&mut self, target: &Target<'a>, listed: &BTreeSet<Element>) -> Drafted {
        let set = self.open(target, FieldKind::Set);
        for element in listed.iter().filter(|it| target.field.spellings(it).is_empty()) {
            self.add(&set, element)?;
        }
        self.unset_children(&set, &|path| {
            let Some(Step::Element(element)) = set.field.path.step_to(path) else { return false };
            Element::from_checked(element).find_same(listed).is_some()
        })
    }

    /// Adds an element, present or not, so that it wins against a concurrent removal.
    fn add(&mut self, set: &Target<'a>, element: &Element) -> Drafted {
        let known = set.field.spellings(element).into_iter().next();
        let target =
            self.child(set, &known.unwrap_or_else(|| set.field.path.element(element.text())))?;
        let text = target.field.kind().and_then(FieldKind::text).unwrap_or(element.text());
        self.write(&target, FieldKind::Element(text.clone()));
        Ok(())
    }
}

impl Field<'_> {
    /// Returns the paths at which this set has `element`. A number may have several spellings.
    fn spellings(&self, element: &Element) -> Vec<Path> {
        if !self.is(&FieldKind::Set) {
            return Vec::new();
        }
        let path = self.path.element(element.text());
        let is_same = |other: &Path| {
            let Some(Step::Element(other)) = self.path.step_to(other) else { return false };
            element.is_same(&Element::from_checked(other))
        };
        let same = self.tree.cells.around(&path, is_same).map(|(path, _)| path.clone());
        same.filter(|path| self.child(path).exists()).collect()
    }
}

/// Returns the start of a field's pointer, for a message.
pub(super) fn named(path: &Path) -> String {
    path.pointer().chars().take(200).collect()
}
