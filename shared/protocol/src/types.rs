//! Each module holds the formats of one data type: its delta and its row.
//!
//! This module dispatches to them, so a data type without a [`Format`] does not compile.

#![warn(clippy::wildcard_enum_match_arm)]

mod bounded_counter;
mod counter;
mod document;
mod flag;
mod redis;
mod register;
mod revisions;
mod set;
mod text;

use tombolo_datatypes::{Crdt, DataType, DeltaBody, Element, JsonText, TypeState, dispatch};

use crate::page::LeafFormat;
use crate::replica_table::{ReplicaLookup, ReplicaTable};
use crate::rules::{FormatViolation, require};
use crate::{DecodeError, EncodeError};

/// The bytes of a data type. The caller encodes the context, the replaced dots of the root and the decisions.
pub(crate) trait Format: Crdt {
    /// The number of the data type in deltas and rows. Never reuse one.
    const KIND: u8;
    /// The bytes of one leaf, if large items keep their leaves in pages.
    const LEAF_FORMAT: Option<LeafFormat<Self::Leaf>> = None;

    fn encode_delta(
        delta: &Self::Delta,
        replicas: &mut ReplicaTable,
    ) -> Result<Vec<u8>, EncodeError>;

    fn decode_delta(bytes: &[u8], replicas: ReplicaLookup<'_>) -> Result<Self::Delta, DecodeError>;

    fn encode_row(&self, replicas: &mut ReplicaTable) -> Result<Vec<u8>, EncodeError>;

    fn decode_row(
        bytes: &[u8],
        replicas: ReplicaLookup<'_>,
        source: RowOrigin,
    ) -> Result<Self, DecodeError>;

    /// Checks the rules that need the decisions, which determine the writes in effect.
    fn check_row(&self) -> Result<(), FormatViolation> {
        Ok(())
    }
}

/// A row's origin, which decides whether its JSON needs validation.
#[derive(Clone, Copy)]
pub(crate) enum RowOrigin {
    /// The local store, protected by its checksums.
    Store,
    /// A peer, whose input is untrusted.
    Peer,
}

impl RowOrigin {
    fn json(self, text: &str) -> Result<JsonText, DecodeError> {
        match self {
            Self::Store => Ok(JsonText::from_checked(text)),
            Self::Peer => decode_json(text),
        }
    }

    fn element(self, text: &str) -> Result<Element, DecodeError> {
        match self {
            Self::Store => Ok(Element::from_checked(text)),
            Self::Peer => decode_element(text),
        }
    }
}

/// Returns the kind and the bytes of a delta.
pub(crate) fn encode_delta(
    body: &DeltaBody,
    replicas: &mut ReplicaTable,
) -> Result<(u8, Vec<u8>), EncodeError> {
    dispatch!(body, DeltaBody::<T>(delta) => Ok((T::KIND, T::encode_delta(delta, replicas)?)))
}

pub(crate) fn decode_delta(
    kind: u8,
    bytes: &[u8],
    replicas: ReplicaLookup<'_>,
) -> Result<DeltaBody, DecodeError> {
    let data_type = data_type("deltas", kind)?;
    dispatch!(data_type, DataType::<T> => T::decode_delta(bytes, replicas).map(DeltaBody::from))
}

/// Returns the kind and the bytes of a row's state.
pub(crate) fn encode_state(
    state: &TypeState,
    replicas: &mut ReplicaTable,
) -> Result<(u8, Vec<u8>), EncodeError> {
    let bytes = dispatch!(state, TypeState(state) => state.encode_row(replicas))?;
    Ok((kind_of(state.data_type()), bytes))
}

pub(crate) fn decode_state(
    kind: u8,
    bytes: &[u8],
    replicas: ReplicaLookup<'_>,
    source: RowOrigin,
) -> Result<TypeState, DecodeError> {
    let data_type = data_type("rows", kind)?;
    dispatch!(data_type, DataType::<T> => T::decode_row(bytes, replicas, source).map(TypeState::from))
}

/// See [`Format::check_row`].
pub(crate) fn check_state(state: &TypeState) -> Result<(), FormatViolation> {
    dispatch!(state, TypeState(state) => state.check_row())
}

pub(crate) fn kind_of(data_type: DataType) -> u8 {
    dispatch!(data_type, DataType::<T> => T::KIND)
}

pub(crate) fn data_type(what: &'static str, kind: u8) -> Result<DataType, DecodeError> {
    let found = DataType::ALL.into_iter().find(|data_type| kind_of(*data_type) == kind);
    found.ok_or(DecodeError::UnknownKind { what, kind })
}

/// Validates a peer's JSON like a client's.
pub(crate) fn decode_json(text: &str) -> Result<JsonText, DecodeError> {
    JsonText::parse(text.as_bytes()).map_err(|_| DecodeError::Malformed { what: "JSON" })
}

/// Decodes the path of a conflict: an element, or a cell of a document or a Redis key.
pub(crate) fn decode_path(text: &str) -> Result<Element, DecodeError> {
    if text.starts_with('{') {
        Element::parse_redis(text).ok_or(DecodeError::Malformed { what: "element" })
    } else if text.starts_with('[') {
        document::decode_field(text)
    } else {
        decode_element(text)
    }
}

/// Decodes an element, which must be a scalar in canonical form.
pub(crate) fn decode_element(text: &str) -> Result<Element, DecodeError> {
    let element = Element::new(&decode_json(text)?);
    let element = element.ok_or(DecodeError::Malformed { what: "element" })?;
    require("element", element.text().as_str() == text)?;
    Ok(element)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_data_type_has_a_kind_of_its_own() {
        for expected in DataType::ALL {
            assert_eq!(data_type("rows", kind_of(expected)), Ok(expected));
        }
    }
}
