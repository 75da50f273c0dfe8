//! A Redis key's delta holds the result of its commands, so its effects name elements and not commands.
//!
//! `DEL h; HSET h f v` in one pipeline gives a `delete`, and then an `update` with `{"name":"f","value":"v"}`.

use serde::Serialize;
use serde_json::value::RawValue;
use tombolo_datatypes::redis::stream::{StreamSection, id_in};
use tombolo_datatypes::redis::{
    Action, BlockKind, ElementWrite, Kind, LeafRole, Share, Spared, Value, key_text,
};
use tombolo_datatypes::{JsonText, Path, RedisDelta, VisibleValue};
use tombolo_storage::View;

use super::UnshippedWrite;
use crate::unshipped::UnshippedError;
use crate::unshipped::effect::{ExportedEffect, RedisValue};
use crate::unshipped::output::base64_if_escaped;

/// A write to a field, a member or a list's element, or to a part of a string.
#[derive(Default, Serialize)]
struct ExportedElement {
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    name_base64: Option<String>,
    /// The id of a stream's entry.
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<String>,
    /// The place in a list. Positions sort in the list's order.
    #[serde(skip_serializing_if = "Option::is_none")]
    position: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    encoding: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<Box<RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    increment: Option<Box<RawValue>>,
    /// The offsets of the bits of one block that are set.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ones: Vec<usize>,
    /// The offsets of the bits of one block that are cleared.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    zeros: Vec<usize>,
    /// The registers of one block, as a string for `PFMERGE`.
    #[serde(skip_serializing_if = "Option::is_none")]
    hyperloglog: Option<Box<RawValue>>,
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    deleted: bool,
}

pub(super) fn effects(
    write: &UnshippedWrite<'_>,
    delta: &RedisDelta,
    view: &View,
) -> Result<Vec<ExportedEffect>, UnshippedError> {
    let Some(key) = delta.key.as_deref() else { return Ok(Vec::new()) };
    let mut effects = Vec::new();
    match &key.action {
        Action::Set(value) => {
            let string = json(Value::Element(Kind::String, value));
            effects.push(ExportedEffect::of_redis_value(&string)?.expiring(key.deadline));
        }
        Action::Delete if key.kind.is_some() => effects.push(ExportedEffect::new("delete")),
        Action::Delete | Action::Expire(_) | Action::Update => {}
        // No client has asked for it.
        Action::Evict | Action::ExpireEarly(_) => return Ok(Vec::new()),
    }
    let spared = delta.clears.as_ref().map(|clearing| &clearing.spared);
    if spared == Some(&Spared::Nothing) && effects.is_empty() && key.kind.is_some() {
        // The key had expired.
        effects.push(ExportedEffect::new("delete"));
    }
    let is_cleared = !effects.is_empty();
    if let Some(Spared::Elements(kind, names)) = spared {
        let kept: Vec<_> = names.iter().map(|name| ExportedElement::named(*kind, name)).collect();
        let redis_type = Some(kind.name().to_owned());
        let trim = ExportedEffect { redis_type, ..ExportedEffect::with_value("trim", &kept)? };
        effects.push(trim.expiring(key.deadline));
    }
    if let Some(Spared::Outside(names)) = spared {
        let ends =
            [names.start(), names.end()].map(|name| ExportedElement::named(Kind::Stream, name));
        let redis_type = Some(Kind::Stream.name().to_owned());
        let removal =
            ExportedEffect { redis_type, ..ExportedEffect::with_value("delete_range", &ends)? };
        effects.push(removal.expiring(key.deadline));
    }

    let mut kind = key.kind;
    let mut elements = Vec::new();
    for (path, touch) in &delta.touched {
        let (element_kind, name, part) = path.redis_parts();
        // The change also removes what another kind has left behind.
        if key.kind.is_some_and(|kind| kind != element_kind) {
            continue;
        }
        let element = match &touch.content {
            Some(content) => ExportedElement::written(path, content)?,
            None if is_cleared || part == LeafRole::Increments || path.block().is_some() => None,
            None if key.kind.is_some() && keeps_earlier_value(write, path, view)? => None,
            None => Some(ExportedElement {
                deleted: true,
                ..ExportedElement::named(element_kind, &name)
            }),
        };
        if let Some(element) = element {
            kind = Some(element_kind);
            elements.push(element);
        }
    }

    if !elements.is_empty() {
        let redis_type = kind.map(|kind| kind.name().to_owned());
        // The removal of the last element is a deletion too, so a deletion names its elements.
        let operation = if key.kind.is_some() { "update" } else { "delete" };
        let effect =
            ExportedEffect { redis_type, ..ExportedEffect::with_value(operation, &elements)? };
        effects.push(effect.expiring(key.deadline));
    } else if key.kind.is_none() {
        effects.push(ExportedEffect::new("delete"));
    } else if matches!(key.action, Action::Expire(_)) {
        effects.push(ExportedEffect::new("expire").expiring(key.deadline));
    }
    Ok(effects)
}

/// Returns true if the element still has a value that the author had seen. The write then dropped only values that
/// had lost a conflict, which looks like a removal.
fn keeps_earlier_value(
    write: &UnshippedWrite<'_>,
    path: &Path,
    view: &View,
) -> Result<bool, UnshippedError> {
    let state = view.get(write.item)?;
    let Some(cell) = state.as_deref().and_then(|state| state.cell(Some(path))) else {
        return Ok(false);
    };
    Ok(cell.writes(Some(path)).iter().any(|(kept, _)| {
        let dot = kept.written.dot;
        write.deps.contains(&dot) || dot.replica == write.dot.replica && dot.seq < write.dot.seq
    }))
}

impl ExportedElement {
    fn named(kind: Kind, name: &[u8]) -> Self {
        match kind {
            Kind::String => Self::default(),
            Kind::List => Self { position: Some(key_text(name).into_owned()), ..Self::default() },
            Kind::Stream if StreamSection::ENTRIES.contains(name) => {
                Self { id: Some(id_in(name).to_string()), ..Self::default() }
            }
            Kind::Hash | Kind::Set | Kind::SortedSet | Kind::Stream => {
                let name = key_text(name).into_owned();
                Self { name_base64: base64_if_escaped(&name), name: Some(name), ..Self::default() }
            }
        }
    }

    /// Returns `None` for a write that only resets increments.
    fn written(path: &Path, content: &ElementWrite) -> Result<Option<Self>, UnshippedError> {
        let (kind, name, _) = path.redis_parts();
        let mut element = Self::named(kind, &name);
        match content {
            ElementWrite::Value(_) if kind == Kind::Set => {}
            ElementWrite::Value(value) => {
                let shown = RedisValue::parse(&json(Value::Element(kind, value)))?;
                element.encoding = shown.encoding;
                element.value = Some(shown.value);
            }
            ElementWrite::Increments(increments) => {
                let Some(share) = increments.share else { return Ok(None) };
                let last = Share { total: share.by, ..share };
                let shown = RedisValue::parse(&json(Value::Increments(kind, &last, None)))?;
                element.increment = Some(shown.value);
            }
            ElementWrite::Block(block) => match path.block() {
                Some(id) if id.kind == BlockKind::Bits => {
                    element.ones = block.offsets_of(id, true);
                    element.zeros = block.offsets_of(id, false);
                }
                Some(id) => {
                    let shown = RedisValue::parse(&json(Value::Block(id, &block.levels)))?;
                    element.encoding = shown.encoding;
                    element.hyperloglog = Some(shown.value);
                }
                None => return Ok(None),
            },
        }
        Ok(Some(element))
    }
}

fn json(value: Value<'_>) -> JsonText {
    VisibleValue::Redis(value).to_json()
}
