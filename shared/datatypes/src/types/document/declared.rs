//! A field may be older than its declaration: `/views` holds the plain value 7 when it is declared as a counter.
//!
//! No declaration rewrites an item. So an operation takes a field's type from the declarations and from what it holds.

use super::FieldKind;
use super::field::Field;
use crate::fields::{Declaration, FieldType};
use crate::types::counter::parse_integer;
use crate::types::set::scalars;
use crate::{Fields, JsonText, VisibleValue};

/// The origin of the values that an operation puts.
#[derive(Clone, Copy)]
pub(super) enum ValueSource {
    /// The values come from a client, and must fit their declarations.
    Client,
    /// The values come from an export. A value that does not fit its declaration stays plain.
    Export,
    /// The document is written again, and its plain values stay plain.
    Document,
}

/// The declarations that match a field, or a field beneath it.
pub(super) struct Declared<'a> {
    matching: Vec<&'a Declaration>,
    depth: usize,
    source: ValueSource,
}

impl<'a> Declared<'a> {
    pub(super) fn new(fields: &'a Fields, source: ValueSource) -> Self {
        Self { matching: fields.declarations().iter().collect(), depth: 0, source }
    }

    pub(super) fn member(&self, name: &str) -> Self {
        let matching = self.matching.iter().copied().filter(|it| {
            it.names.get(self.depth).is_some_and(|it| it.as_deref().is_none_or(|it| it == name))
        });
        Self { matching: matching.collect(), depth: self.depth + 1, source: self.source }
    }

    /// Returns the type of `field`. A quorum's read can bring a counter before the log brings its declaration.
    pub(super) fn type_of(&self, field: &Field<'_>) -> Option<FieldType> {
        let declaration = self.matching.iter().find(|it| it.names.len() == self.depth);
        declaration.map(|it| it.field_type).or_else(|| field.kind()?.declared_type())
    }

    /// Returns the type as which `field` takes `value`.
    pub(super) fn type_for(&self, field: &Field<'_>, value: &str) -> Option<FieldType> {
        let declared = self.type_of(field)?;
        let stays_plain = match (self.source, declared) {
            (ValueSource::Export, FieldType::Counter) => parse_integer("put", value).is_err(),
            (ValueSource::Export, FieldType::Set) => {
                scalars(&JsonText::from_checked(value)).is_none()
            }
            // The rewrite has deleted `field`, so the tree is asked again.
            (ValueSource::Document, _) => field.tree.field(&field.path).predates(declared),
            (ValueSource::Client | ValueSource::Export, _) => false,
        };
        Some(if stays_plain { FieldType::Register } else { declared })
    }

    /// True if `value` only repeats the plain value that `field` had before its declaration.
    pub(super) fn repeats_plain(&self, field: &Field<'_>, value: &str) -> bool {
        /// An escape such as `\u0061` takes six bytes for one.
        const ESCAPE_BYTES: usize = 6;
        if !self.type_of(field).is_some_and(|declared| field.predates(declared)) {
            return false;
        }
        let plain = if let Some(VisibleValue::Field(object)) = field.value() {
            object.text(ESCAPE_BYTES * value.len()).map(|text| JsonText::from_checked(&text))
        } else {
            field.kind().and_then(FieldKind::text).cloned()
        };
        plain.is_some_and(|plain| plain.is_equivalent(&JsonText::from_checked(value)))
    }
}

impl Field<'_> {
    /// True if it holds a value that no write of the type `declared` makes.
    pub(super) fn predates(&self, declared: FieldType) -> bool {
        self.is(&FieldKind::Object)
            || declared != FieldType::Register && matches!(self.kind(), Some(FieldKind::Value(_)))
    }
}

impl FieldKind {
    /// Returns the declaration that such a write to a field needs.
    pub(super) fn declared_type(&self) -> Option<FieldType> {
        match self {
            Self::Counter => Some(FieldType::Counter),
            Self::Set => Some(FieldType::Set),
            Self::Max(_) => Some(FieldType::Max),
            Self::Min(_) => Some(FieldType::Min),
            Self::Removal
            | Self::Value(_)
            | Self::Object
            | Self::Share { .. }
            | Self::Element(_)
            | Self::Expiry => None,
        }
    }
}
