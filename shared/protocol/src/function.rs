//! This module encodes functions for changes and catalogs.

use std::sync::Arc;

use tombolo_causality::Dot;
use tombolo_replication::{Function, FunctionName};

use crate::DecodeError;
use crate::rules::{FormatViolation, at_most, require};

/// A function's name, version and source. The change that installed it is stored separately.
pub(crate) type FunctionV1<'a> = (&'a str, u64, &'a str);

pub(crate) fn encode_function(function: &Function) -> Result<FunctionV1<'_>, FormatViolation> {
    let wire = (function.name.as_str(), function.version, &*function.source);
    check(wire).map(|()| wire)
}

pub(crate) fn decode_function(
    wire: FunctionV1<'_>,
    installed_by: Dot,
) -> Result<Arc<Function>, DecodeError> {
    check(wire)?;
    let (name, version, source) = wire;
    let name = decode_function_name(name)?;
    Ok(Arc::new(Function { name, version, source: source.into(), installed_by }))
}

pub(crate) fn decode_function_name(name: &str) -> Result<FunctionName, DecodeError> {
    FunctionName::new(name).map_err(|_| DecodeError::Malformed { what: "function" })
}

fn check((_, version, source): FunctionV1<'_>) -> Result<(), FormatViolation> {
    at_most("bytes of a function", source.len(), Function::SOURCE_BYTES_MAX)?;
    require("function", version > 0)
}
