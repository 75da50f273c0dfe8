//! A function's argument reaches it as JSON, in which no number is rounded.
//!
//! A number that a double would change is taken out of the text, and a placeholder from 2^53 on takes its
//! place. No other number is that large, so the sandbox can put it back as a `JSON.rawJSON`.

use tombolo_causality::rfc3339;
use tombolo_datatypes::JsonText;
use tombolo_resolvers::Input;

/// The first placeholder. Doubles of this size are two apart.
const FIRST_PLACEHOLDER: u64 = 1 << 53;

/// The largest integer that arithmetic can tell from its neighbours.
const SAFE_INTEGER: f64 = 9_007_199_254_740_991.0;

/// The list of writes.
pub(crate) struct Arguments {
    pub(crate) json: String,
    /// The numbers that the placeholders stand for.
    pub(crate) numbers: Vec<String>,
}

impl Arguments {
    pub(crate) fn new(writes: &[Input]) -> Self {
        let mut arguments = Self { json: "[".to_owned(), numbers: Vec::new() };
        for (nth, Input { value, written }) in writes.iter().enumerate() {
            arguments.json.push_str(if nth == 0 { "{\"value\":" } else { ",{\"value\":" });
            arguments.add(value.as_ref().map_or("null", JsonText::as_str));
            arguments.json.extend([
                if value.is_some() { ",\"deleted\":false" } else { ",\"deleted\":true" },
                ",\"region\":\"",
                written.dot.replica.region.as_str(),
                "\",\"written_at\":\"",
                &rfc3339::text(written.stamp.millis()),
                "\"}",
            ]);
        }
        arguments.json.push(']');
        arguments
    }

    /// Appends a valid, compact JSON text.
    fn add(&mut self, mut rest: &str) {
        while let Some(start) = rest.find(|it: char| it == '"' || it == '-' || it.is_ascii_digit())
        {
            let (before, from) = rest.split_at(start);
            let (token, after) = from.split_at(token_length(from));
            self.json.push_str(before);
            if token.starts_with('"') || fits_a_double(token) {
                self.json.push_str(token);
            } else {
                let placeholder = FIRST_PLACEHOLDER + 2 * self.numbers.len() as u64;
                self.json.push_str(&placeholder.to_string());
                self.numbers.push(token.to_owned());
            }
            rest = after;
        }
        self.json.push_str(rest);
    }
}

/// Returns the length of the string or the number that `text` begins with.
fn token_length(text: &str) -> usize {
    if !text.starts_with('"') {
        return text.find([',', ']', '}']).unwrap_or(text.len());
    }
    let mut is_escaped = true;
    let end = text.bytes().position(|byte| {
        let is_end = byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    });
    end.map_or(text.len(), |end| end + 1)
}

/// Returns true if the nearest double is a safe one, and prints as the same number.
fn fits_a_double(number: &str) -> bool {
    if number.len() <= 15 && !number.contains(['e', 'E']) {
        return true;
    }
    let double = number.parse::<f64>().ok().filter(|double| double.abs() <= SAFE_INTEGER);
    double.is_some_and(|double| {
        let printed = JsonText::from_checked(&format!("{double:e}"));
        printed.is_equivalent(&JsonText::from_checked(number))
    })
}
