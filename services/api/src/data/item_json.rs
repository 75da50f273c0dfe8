//! This module writes items as JSON. It copies values as they were sent, without parsing them.

use tombolo_causality::VersionVector;
use tombolo_datatypes::ItemState;
use tombolo_protocol::{EncodeError, encode_version};
use tombolo_replication::Key;
use tombolo_resolvers::{Resolver, Siblings, VisibleItem, VisibleValue, WriteId};

use crate::http::rfc3339;

#[derive(Debug)]
pub(crate) struct Version {
    pub(crate) text: String,
    /// The number of losing values that the version covers. A write conditional on it replaces them.
    conflicts: usize,
}

impl Version {
    pub(crate) fn from_state(
        state: &ItemState,
        resolver: &dyn Resolver,
    ) -> Result<Self, EncodeError> {
        Self::new(state.context(), resolver.conflict_count(state))
    }

    pub(crate) fn new(context: &VersionVector, conflicts: usize) -> Result<Self, EncodeError> {
        Ok(Self { text: encode_version(context)?, conflicts })
    }
}

/// The capacity for everything except the key and the value.
const OVERHEAD_BYTES: usize = 256;

/// Writes `{"key":…,"value":…,"version":…,"written_at":…,"written_in":…}` for a read. `"siblings":[…]` may
/// replace the value. Returns `None` if no value is visible.
pub(crate) fn read(key: &Key, visible: VisibleItem<'_>, version: &Version) -> Option<Vec<u8>> {
    let mut out = begin(key, visible_bytes(visible));
    let latest = add_visible(&mut out, visible)?;
    add_text(&mut out, "version", version.text.as_bytes());
    add_written(&mut out, latest);
    Some(end(out, version))
}

/// Writes `{"key":…,"version":…}` for a PUT.
pub(crate) fn version_only(key: &Key, version: &Version) -> Vec<u8> {
    let mut out = begin(key, 0);
    add_text(&mut out, "version", version.text.as_bytes());
    end(out, version)
}

/// Writes `{"key":…,"value":…,"version":…}` for an operation. Returns `None` if no value is visible.
pub(crate) fn with_value(
    key: &Key,
    visible: VisibleItem<'_>,
    version: &Version,
) -> Option<Vec<u8>> {
    let mut out = begin(key, visible_bytes(visible));
    add_visible(&mut out, visible)?;
    add_text(&mut out, "version", version.text.as_bytes());
    Some(end(out, version))
}

/// Closes the object, adding `"conflicts":…` if there are any.
fn end(mut out: Vec<u8>, version: &Version) -> Vec<u8> {
    if version.conflicts > 0 {
        out.extend_from_slice(format!(",\"conflicts\":{}", version.conflicts).as_bytes());
    }
    out.push(b'}');
    out
}

pub(crate) fn add_value(out: &mut Vec<u8>, value: VisibleValue<'_>) {
    match value {
        VisibleValue::Json(text) => out.extend_from_slice(text.as_str().as_bytes()),
        VisibleValue::Integer(number) | VisibleValue::Clamped(number) => {
            out.extend_from_slice(number.to_string().as_bytes());
        }
        VisibleValue::Boolean(value) => out.extend_from_slice(value.to_string().as_bytes()),
        VisibleValue::Set(set) => {
            out.push(b'[');
            for (at, element) in set.elements().enumerate() {
                if at > 0 {
                    out.push(b',');
                }
                out.extend_from_slice(element.text().as_str().as_bytes());
            }
            out.push(b']');
        }
    }
}

fn begin(key: &Key, value_bytes: usize) -> Vec<u8> {
    let mut out = Vec::with_capacity(key.as_str().len() + value_bytes + OVERHEAD_BYTES);
    out.extend_from_slice(b"{\"key\":");
    // Writing to memory cannot fail.
    drop(serde_json::to_writer(&mut out, key.as_str()));
    out
}

/// Returns the value's length if it is known cheaply, else 0.
fn visible_bytes(visible: VisibleItem<'_>) -> usize {
    match visible {
        VisibleItem::Value(VisibleValue::Json(text), _) => text.as_str().len(),
        _ => 0,
    }
}

/// Adds the value or the siblings. Returns the latest write among them.
fn add_visible(out: &mut Vec<u8>, visible: VisibleItem<'_>) -> Option<WriteId> {
    match visible {
        VisibleItem::Absent => None,
        VisibleItem::Value(value, written) => {
            out.extend_from_slice(b",\"value\":");
            add_value(out, value);
            if matches!(value, VisibleValue::Clamped(_)) {
                out.extend_from_slice(b",\"clamped\":true");
            }
            Some(written)
        }
        VisibleItem::Siblings(siblings) => add_siblings(out, siblings),
    }
}

fn add_siblings(out: &mut Vec<u8>, siblings: Siblings<'_>) -> Option<WriteId> {
    out.extend_from_slice(b",\"siblings\":[");
    for (at, (value, written)) in siblings.values().enumerate() {
        let before: &[u8] = if at > 0 { b",{\"value\":" } else { b"{\"value\":" };
        out.extend_from_slice(before);
        out.extend_from_slice(value.as_str().as_bytes());
        add_written(out, written);
        out.push(b'}');
    }
    out.push(b']');
    siblings.values().last().map(|(_, written)| written)
}

/// Adds the time and the region of a write.
fn add_written(out: &mut Vec<u8>, written: WriteId) {
    add_text(out, "written_at", &rfc3339::format(written.stamp.millis()));
    add_text(out, "written_in", written.dot.replica.region.as_str().as_bytes());
}

/// Adds a member whose text needs no escapes.
fn add_text(out: &mut Vec<u8>, name: &str, text: &[u8]) {
    for part in [b",\"", name.as_bytes(), b"\":\"", text, b"\""] {
        out.extend_from_slice(part);
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId};
    use tombolo_datatypes::JsonText;

    use super::*;

    fn version(conflicts: usize) -> Version {
        Version { text: "AQ".to_owned(), conflicts }
    }

    fn text(bytes: Vec<u8>) -> String {
        String::from_utf8(bytes).unwrap()
    }

    fn written() -> WriteId {
        let replica = ReplicaId::new(RegionId::new("us-east").unwrap(), Incarnation(1));
        let stamp = HybridTimestamp::new(1_795_539_075_042, 7);
        WriteId { dot: Dot::new(replica, 1), stamp }
    }

    #[test]
    fn a_value_keeps_its_digits_and_a_key_is_escaped() {
        let value = JsonText::parse(b"{\"n\":123456789012345678901234567890,\"f\":1.0}").unwrap();
        let written = written();
        let key = Key::new("a\"b/\n").unwrap();
        assert_eq!(
            text(
                read(&key, VisibleItem::Value(VisibleValue::Json(&value), written), &version(0))
                    .unwrap()
            ),
            r#"{"key":"a\"b/\n","value":{"n":123456789012345678901234567890,"f":1.0},"#.to_owned()
                + r#""version":"AQ","written_at":"2026-11-24T16:51:15.042Z","written_in":"us-east"}"#
        );
    }

    #[test]
    fn write_responses_match_the_contract() {
        let key = Key::new("hits").unwrap();
        assert_eq!(text(version_only(&key, &version(0))), r#"{"key":"hits","version":"AQ"}"#);
        let lost = r#"{"key":"hits","version":"AQ","conflicts":2}"#;
        assert_eq!(text(version_only(&key, &version(2))), lost);
        assert_eq!(
            text(
                with_value(
                    &key,
                    VisibleItem::Value(VisibleValue::Integer(-3), written()),
                    &version(0)
                )
                .unwrap()
            ),
            r#"{"key":"hits","value":-3,"version":"AQ"}"#
        );
        assert_eq!(
            text(
                read(&key, VisibleItem::Value(VisibleValue::Clamped(9), written()), &version(0))
                    .unwrap()
            ),
            r#"{"key":"hits","value":9,"clamped":true,"version":"AQ","written_at":"#.to_owned()
                + r#""2026-11-24T16:51:15.042Z","written_in":"us-east"}"#
        );
    }
}
