//! This module reads the `Prefer` header (RFC 7240). A preference that is unknown or malformed is ignored.

use actix_web::http::header::{HeaderMap, HeaderName};
use tombolo_replication::request::Returns;

pub(crate) const PREFER: HeaderName = HeaderName::from_static("prefer");

/// Returns the content that the client wants in the response to a write. The first `return` counts.
pub(crate) fn returns(headers: &HeaderMap) -> Returns {
    let lines = headers.get_all(PREFER).filter_map(|line| line.to_str().ok());
    let wanted = lines.flat_map(preferences).find_map(|preference| {
        let (name, value) = preference.split(';').next()?.split_once('=')?;
        name.trim().eq_ignore_ascii_case("return").then(|| value.trim().trim_matches('"'))
    });
    if wanted.is_some_and(|it| it.eq_ignore_ascii_case("minimal")) {
        Returns::Version
    } else {
        Returns::Value
    }
}

/// Splits a line at the commas outside quoted strings.
fn preferences(line: &str) -> impl Iterator<Item = &str> {
    let mut is_quoted = false;
    let mut is_escaped = false;
    line.split(move |letter| {
        is_quoted ^= letter == '"' && !is_escaped;
        is_escaped = letter == '\\' && !is_escaped;
        letter == ',' && !is_quoted
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_minimal(lines: &[&'static str]) -> bool {
        let mut headers = HeaderMap::new();
        for line in lines {
            headers.append(PREFER, line.parse().unwrap());
        }
        returns(&headers) == Returns::Version
    }

    #[test]
    fn the_first_return_preference_counts_in_any_spelling() {
        assert!(is_minimal(&["return=minimal"]));
        assert!(is_minimal(&[r#"wait=10, Return = "minimal"; x=1, return=representation"#]));
        assert!(is_minimal(&["respond-async", "return=minimal"]));
        assert!(!is_minimal(&[]));
        assert!(!is_minimal(&["return=representation", "return=minimal"]));
        assert!(!is_minimal(&["return", "minimal", "x; return=minimal"]));
        assert!(!is_minimal(&[r#"x="a\", return=minimal, b""#]));
    }
}
