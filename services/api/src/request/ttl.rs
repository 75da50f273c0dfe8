//! This module parses a write's `ttl_ms`: a time to live, or `none` to clear the deadline.
//! The write of one item may name the deadline itself, as `expires_at_ms`.

use tombolo_replication::request::Ttl;

use crate::problem::Problem;
use crate::request::query::Query;

pub(crate) const NONE: &str = "none";

/// Reads the parameter `ttl_ms` or `expires_at_ms`.
pub(crate) fn read(query: Query<'_>) -> Result<Ttl, Problem> {
    if let Some(at_ms) = query.number("expires_at_ms")? {
        if query.has("ttl_ms") {
            let detail = "send either it or ttl_ms".to_owned();
            return Err(Problem::BadParameter { name: "expires_at_ms", detail });
        }
        return Ok(Ttl::At(at_ms));
    }
    let Some(text) = query.get("ttl_ms")? else { return Ok(Ttl::Unnamed) };
    let bad =
        || Problem::BadParameter { name: "ttl_ms", detail: format!("expected {}", expected()) };
    parse(&text).ok_or_else(bad)
}

/// Parses decimal digits or [`NONE`].
pub(crate) fn parse(text: &str) -> Option<Ttl> {
    if text == NONE {
        return Some(Ttl::Never);
    }
    let ms =
        text.parse().ok().filter(|ms| (1..=Ttl::MS_MAX).contains(ms) && !text.starts_with('+'))?;
    Some(Ttl::After(ms))
}

/// Describes the valid values.
pub(crate) fn expected() -> String {
    format!("an integer from 1 to {}, or {NONE:?}", Ttl::MS_MAX)
}
