//! A JSON body must be UTF-8, with or without a byte order mark.
//!
//! Windows programs write the mark, and RFC 8259 (section 8.1) lets a reader skip it. Other encodings are
//! refused by name, not converted. A `charset` parameter is ignored: JSON has none.

use tombolo_datatypes::JsonText;

use crate::problem::Problem;

/// U+FEFF in UTF-8.
pub(super) const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

pub(crate) fn parse_json(body: &[u8]) -> Result<JsonText, Problem> {
    let text = body.strip_prefix(BYTE_ORDER_MARK).unwrap_or(body);
    JsonText::parse(text).map_err(|mut error| {
        if let Some(encoding) = foreign_encoding(body) {
            return Problem::BodyEncoding { encoding };
        }
        error.offset += body.len() - text.len();
        Problem::Json(error)
    })
}

/// Detects UTF-16 and UTF-32 by their mark, or by the zero bytes of the first character. JSON begins with an
/// ASCII character other than NUL.
fn foreign_encoding(body: &[u8]) -> Option<&'static str> {
    match body {
        // Check UTF-32 first: one of its marks begins with a UTF-16 mark.
        [0xff, 0xfe, 0, 0, ..]
        | [0, 0, 0xfe, 0xff, ..]
        | [1..=255, 0, 0, 0, ..]
        | [0, 0, 0, 1..=255, ..] => Some("UTF-32"),
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [1..=255, 0, ..] | [0, 1..=255, ..] => Some("UTF-16"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encoding(body: &[u8]) -> Option<&'static str> {
        match parse_json(body) {
            Err(Problem::BodyEncoding { encoding }) => Some(encoding),
            _ => None,
        }
    }

    #[test]
    fn a_byte_order_mark_is_skipped_once() {
        assert_eq!(parse_json(b"\xef\xbb\xbf {\"a\":1}").unwrap().as_str(), r#"{"a":1}"#);
        for (body, offset) in [(&b"\xef\xbb\xbf[1,]"[..], 6), (b"\xef\xbb\xbf\xef\xbb\xbf1", 3)] {
            let refused = parse_json(body).unwrap_err();
            assert!(
                matches!(&refused, Problem::Json(error) if error.offset == offset),
                "{refused}"
            );
        }
    }

    #[test]
    fn other_encodings_are_detected_with_and_without_a_mark() {
        let text = "\u{feff}{\"a\":1}";
        for (name, unit_bytes) in [("UTF-16", 2), ("UTF-32", 4)] {
            // Both encodings write these characters as plain code points.
            let big: Vec<u8> = text
                .chars()
                .flat_map(|c| u32::from(c).to_be_bytes()[4 - unit_bytes..].to_vec())
                .collect();
            let little: Vec<u8> =
                big.chunks(unit_bytes).flat_map(|unit| unit.iter().rev().copied()).collect();
            for body in [big, little] {
                assert_eq!(encoding(&body), Some(name));
                assert_eq!(encoding(&body[unit_bytes..]), Some(name), "without its mark");
            }
        }
        for other in [&b""[..], b"\0", b"{", b"\"\xe9\"", b"\0\0"] {
            assert_eq!(encoding(other), None, "{other:?}");
        }
    }
}
