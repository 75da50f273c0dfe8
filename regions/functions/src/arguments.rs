//! JavaScript would round a number such as 9007199254740993, and a resolver would then change the data.
//!
//! So a number that a double would change is taken out of the argument's JSON, and a placeholder from 2^53 on takes its
//! place. No other number is that large, so the sandbox can put the original back as a `JSON.rawJSON`.

use tombolo_causality::rfc3339;
use tombolo_datatypes::JsonText;
use tombolo_resolvers::Input;

/// The first placeholder. Doubles of this size are two apart.
const FIRST_PLACEHOLDER: u64 = 1 << 53;

/// The largest integer that arithmetic can tell from its neighbours.
const SAFE_INTEGER: f64 = 9_007_199_254_740_991.0;

/// A double keeps every decimal number with this many digits.
const EXACT_DIGITS: usize = 15;

/// The list of writes that a function gets.
pub(crate) struct Arguments {
    pub(crate) json: String,
    /// The numbers that the placeholders stand for.
    pub(crate) numbers: Vec<String>,
}

impl Arguments {
    pub(crate) fn new(writes: &[Input]) -> Self {
        let mut arguments = Self { json: "[".to_owned(), numbers: Vec::new() };
        for (index, write) in writes.iter().enumerate() {
            if index > 0 {
                arguments.json.push(',');
            }
            arguments.add_write(write);
        }
        arguments.json.push(']');
        arguments
    }

    fn add_write(&mut self, Input { value, written }: &Input) {
        self.json.push_str(r#"{"value":"#);
        self.add_value(value.as_ref().map_or("null", JsonText::as_str));
        self.json.extend([r#","deleted":"#, if value.is_none() { "true" } else { "false" }]);
        self.json.extend([r#","region":""#, written.dot.replica.region.as_str(), "\""]);
        self.json.extend([r#","written_at":""#, &rfc3339::text(written.stamp.millis()), "\"}"]);
    }

    /// Appends a valid, compact JSON text.
    fn add_value(&mut self, mut rest: &str) {
        while let Some(start) = rest.find(starts_string_or_number) {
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

fn starts_string_or_number(character: char) -> bool {
    matches!(character, '"' | '-' | '0'..='9')
}

/// Returns the length of the string or the number that `text` begins with.
fn token_length(text: &str) -> usize {
    if !text.starts_with('"') {
        return text.find([',', ']', '}']).unwrap_or(text.len());
    }
    let mut is_escaped = false;
    for (index, byte) in text.bytes().enumerate().skip(1) {
        if byte == b'"' && !is_escaped {
            return index + 1;
        }
        is_escaped = byte == b'\\' && !is_escaped;
    }
    text.len()
}

/// Returns true if the nearest double is a safe one, and prints as the same number.
fn fits_a_double(number: &str) -> bool {
    if number.len() <= EXACT_DIGITS && !number.contains(['e', 'E']) {
        return true;
    }
    let Ok(double) = number.parse::<f64>() else { return false };
    if double.abs() > SAFE_INTEGER {
        return false;
    }
    let printed = JsonText::from_checked(&format!("{double:e}"));
    printed.is_equivalent(&JsonText::from_checked(number))
}
