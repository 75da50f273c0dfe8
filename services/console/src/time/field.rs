//! The fields of forms that take a time, and the line below each that says how it is understood.

use std::time::SystemTime;

use askama::Template;
use tombolo_causality::rfc3339;
use tombolo_replication::request::Ttl;

use super::TypedTime;
use crate::context::Context;
use crate::error::Error;
use crate::format;
use crate::view::{PageResult, Rendered};

#[derive(Template)]
#[template(path = "time_preview.html")]
struct TimePreview {
    at: Option<String>,
    words: String,
    is_warning: bool,
}

pub(crate) fn now_ms() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis().try_into().unwrap_or(u64::MAX)
}

/// A field's name ends in its unit.
fn unit_ms(name: &str) -> u64 {
    if name.ends_with("_s") { 1_000 } else { 1 }
}

/// Reads the field `name` as a time in the future, unless it is empty.
pub(crate) fn deadline(cx: &Context, name: &str) -> Result<Option<TypedTime>, Error> {
    let text = cx.param(name).unwrap_or_default().trim();
    if text.is_empty() {
        return Ok(None);
    }
    let time =
        TypedTime::parse(text, unit_ms(name), now_ms(), cx.param("zone").unwrap_or_default());
    let fault = match time.map(TypedTime::left_ms) {
        None => "is not a time. Try “90 min”, “2 days”, “tomorrow 9:00”, “2030-12-31” or “never”",
        Some(Some(0)) => "is not in the future",
        Some(Some(ms)) if ms > Ttl::MS_MAX => "is more than 100 years away",
        Some(_) => return Ok(time),
    };
    Err(Error::Input(format!("“{text}” {fault}.")))
}

/// Reads a duration in the unit of the field `name`, or `None` for "never".
pub(crate) fn duration(name: &str, text: &str) -> Result<Option<u64>, Error> {
    match TypedTime::parse(text, unit_ms(name), 0, "") {
        Some(TypedTime::Never) => Ok(None),
        Some(TypedTime::After(ms @ 1..)) => Ok(Some(ms.div_ceil(unit_ms(name)))),
        _ => {
            Err(Error::Input(format!("“{text}” is not a duration, such as “90 min” or “2 days”.")))
        }
    }
}

impl TypedTime {
    /// The time from now.
    pub(crate) fn left_ms(self) -> Option<u64> {
        match self {
            Self::Never => None,
            Self::After(ms) => Some(ms),
            Self::At(at_ms) => Some(at_ms.saturating_sub(now_ms())),
        }
    }

    /// The time since 1970.
    pub(crate) fn at_ms(self) -> Option<u64> {
        match self {
            Self::Never => None,
            Self::After(ms) => Some(now_ms().saturating_add(ms)),
            Self::At(at_ms) => Some(at_ms),
        }
    }
}

/// Shows the deadline in the field that `name` names.
pub(crate) fn preview(cx: &Context) -> PageResult {
    let time = deadline(cx, cx.required("name")?);
    let at = time.as_ref().ok().and_then(|time| time.as_ref()?.at_ms()).map(rfc3339::text);
    let (words, is_warning) = match time.map(|time| time.map(TypedTime::left_ms)) {
        Err(error) => (error.to_string(), true),
        Ok(None) => (String::new(), false),
        Ok(Some(None)) => ("It will not expire.".to_owned(), false),
        // A number may lack its unit by mistake.
        Ok(Some(Some(ms))) => (format!("In {}, at", format::duration_ms(ms)), ms < 10_000),
    };
    Rendered::fragment(&TimePreview { at, words, is_warning })
}
