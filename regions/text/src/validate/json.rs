//! Embeds, formatting attributes and awareness are JSON, which every editor parses.
//!
//! JavaScript takes more than Rust's types can hold, such as `"\ud83c"` and `1e999`. So only the grammar is checked.

use serde::de::IgnoredAny;

use super::{ContentRules, InvalidUpdate, require};

/// The deepest nesting of the arrays and objects in JSON.
const YJS_JSON_NESTING_MAX: usize = 127;

pub(crate) fn check_json(text: &str, rules: ContentRules) -> Result<(), InvalidUpdate> {
    match rules {
        ContentRules::Extent => Ok(()),
        ContentRules::Protocol4 => require(yrs::Any::from_json(text).is_ok(), InvalidUpdate::Json),
        ContentRules::Stored => {
            check_depth(text)?;
            require(serde_json::from_str::<IgnoredAny>(text).is_ok(), InvalidUpdate::Json)
        }
    }
}

fn check_depth(text: &str) -> Result<(), InvalidUpdate> {
    let mut depth = 0_usize;
    let mut is_in_string = false;
    let mut is_escaped = false;
    for byte in text.bytes() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => is_in_string = !is_in_string,
            b'[' | b'{' if !is_in_string => depth += 1,
            b']' | b'}' if !is_in_string => depth = depth.saturating_sub(1),
            _ => {}
        }
        require(depth <= YJS_JSON_NESTING_MAX, InvalidUpdate::TooDeep(YJS_JSON_NESTING_MAX))?;
    }
    Ok(())
}
