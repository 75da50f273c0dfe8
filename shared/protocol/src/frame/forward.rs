//! These frames carry a client's request to a region that can answer it, and the response back.

use crate::limits::HEADERS_MAX;
use crate::rules::at_most;
use crate::wire::{ForwardV1, ForwardedV1};
use crate::{DecodeError, EncodeError};

/// A client's request for a peer to answer on the sender's behalf.
#[derive(Clone, PartialEq, Eq)]
pub struct Forward {
    /// The request id, unique on this connection.
    pub request: u64,
    /// The time allowed for the response, counted from the request's arrival.
    pub timeout_ms: u64,
    /// The HTTP method.
    pub method: String,
    /// Path and query, as they were sent.
    pub target: String,
    /// The headers that affect the response.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: Vec<u8>,
}

/// The response to a [`Forward`].
#[derive(Clone, PartialEq, Eq)]
pub struct Forwarded {
    /// The request id.
    pub request: u64,
    /// The HTTP status.
    pub status: u16,
    /// The headers.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: Vec<u8>,
}

/// Omits keys, values and tokens, to keep client data out of logs.
impl core::fmt::Debug for Forward {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        let Self { request, method, body, .. } = self;
        write!(f, "Forward({request}, {method}, {} bytes)", body.len())
    }
}

impl core::fmt::Debug for Forwarded {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        let Self { request, status, body, .. } = self;
        write!(f, "Forwarded({request}, {status}, {} bytes)", body.len())
    }
}

pub(super) fn encode_forward(forward: &Forward) -> Result<ForwardV1<'_>, EncodeError> {
    Ok(ForwardV1 {
        request: forward.request,
        timeout_ms: forward.timeout_ms,
        method: &forward.method,
        target: &forward.target,
        headers: encode_headers(&forward.headers)?,
        body: &forward.body,
    })
}

pub(super) fn decode_forward(wire: &ForwardV1<'_>) -> Result<Forward, DecodeError> {
    Ok(Forward {
        request: wire.request,
        timeout_ms: wire.timeout_ms,
        method: wire.method.to_owned(),
        target: wire.target.to_owned(),
        headers: decode_headers(&wire.headers)?,
        body: wire.body.to_vec(),
    })
}

pub(super) fn encode_forwarded(response: &Forwarded) -> Result<ForwardedV1<'_>, EncodeError> {
    Ok(ForwardedV1 {
        request: response.request,
        status: response.status,
        headers: encode_headers(&response.headers)?,
        body: &response.body,
    })
}

pub(super) fn decode_forwarded(wire: &ForwardedV1<'_>) -> Result<Forwarded, DecodeError> {
    Ok(Forwarded {
        request: wire.request,
        status: wire.status,
        headers: decode_headers(&wire.headers)?,
        body: wire.body.to_vec(),
    })
}

fn encode_headers(headers: &[(String, String)]) -> Result<Vec<(&str, &str)>, EncodeError> {
    at_most("forwarded headers", headers.len(), HEADERS_MAX)?;
    Ok(headers.iter().map(|(name, value)| (&**name, &**value)).collect())
}

fn decode_headers(headers: &[(&str, &str)]) -> Result<Vec<(String, String)>, DecodeError> {
    at_most("forwarded headers", headers.len(), HEADERS_MAX)?;
    let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    Ok(headers.iter().map(owned).collect())
}
