//! This parser builds a borrowed tree from a validated text, to compare values and split arrays.
//!
//! It takes one pass and memory proportional to the text. Invalid text yields an arbitrary tree.

use std::borrow::Cow;

use super::JsonText;
use super::escapes::unescaped;

/// A JSON value. The variants follow the order of [`super::order`].
#[derive(Debug)]
pub(super) enum JsonNode<'a> {
    Null,
    Boolean(bool),
    Number(&'a str),
    Text(Cow<'a, str>),
    Array(Vec<JsonNode<'a>>),
    /// The members, sorted by name.
    Object(Vec<(Cow<'a, str>, JsonNode<'a>)>),
}

/// Parses a validated, compact `text`.
pub(super) fn parse(text: &str) -> JsonNode<'_> {
    TreeReader { text, at: 0 }.value(0)
}

/// Returns the texts of an array's elements, or `None` if `text` is not an array.
pub(super) fn elements(text: &str) -> Option<Vec<&str>> {
    let mut reader = TreeReader { text, at: 0 };
    if !reader.consume(b'[') {
        return None;
    }
    let mut elements = Vec::new();
    while !reader.consume(b']') && reader.at < text.len() {
        let start = reader.at;
        reader.value(1);
        elements.push(&text[start..reader.at]);
        reader.consume(b',');
    }
    Some(elements)
}

struct TreeReader<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> TreeReader<'a> {
    fn value(&mut self, depth: usize) -> JsonNode<'a> {
        match self.text.as_bytes().get(self.at) {
            Some(b'{') if depth < JsonText::DEPTH_MAX => self.object(depth),
            Some(b'[') if depth < JsonText::DEPTH_MAX => self.array(depth),
            Some(b'"') => JsonNode::Text(self.string()),
            Some(b't') => self.word("true", JsonNode::Boolean(true)),
            Some(b'f') => self.word("false", JsonNode::Boolean(false)),
            Some(b'-' | b'0'..=b'9') => self.number(),
            Some(b'n') => self.word("null", JsonNode::Null),
            // The text is invalid, so stop parsing.
            _ => {
                self.at = self.text.len();
                JsonNode::Null
            }
        }
    }

    fn array(&mut self, depth: usize) -> JsonNode<'a> {
        self.at += 1;
        let mut nodes = Vec::new();
        while !self.consume(b']') && self.at < self.text.len() {
            nodes.push(self.value(depth + 1));
            self.consume(b',');
        }
        JsonNode::Array(nodes)
    }

    fn object(&mut self, depth: usize) -> JsonNode<'a> {
        self.at += 1;
        let mut members = Vec::new();
        while !self.consume(b'}') && self.at < self.text.len() {
            let name = self.string();
            self.consume(b':');
            members.push((name, self.value(depth + 1)));
            self.consume(b',');
        }
        members.sort_by(|(one, _), (other, _)| one.cmp(other));
        JsonNode::Object(members)
    }

    fn string(&mut self) -> Cow<'a, str> {
        let start = (self.at + 1).min(self.text.len());
        let mut end = start;
        let bytes = self.text.as_bytes();
        while let Some(byte) = bytes.get(end).filter(|byte| **byte != b'"') {
            end += if *byte == b'\\' { 2 } else { 1 };
        }
        self.at = (end + 1).min(self.text.len());
        self.text.get(start..end).map_or(Cow::Borrowed(""), unescaped)
    }

    fn number(&mut self) -> JsonNode<'a> {
        let start = self.at;
        let is_part = |byte: &u8| matches!(byte, b'+' | b'-' | b'.' | b'e' | b'E' | b'0'..=b'9');
        while self.text.as_bytes().get(self.at).is_some_and(is_part) {
            self.at += 1;
        }
        JsonNode::Number(&self.text[start..self.at])
    }

    fn word(&mut self, word: &str, node: JsonNode<'a>) -> JsonNode<'a> {
        self.at = (self.at + word.len()).min(self.text.len());
        node
    }

    fn consume(&mut self, byte: u8) -> bool {
        let is_next = self.text.as_bytes().get(self.at) == Some(&byte);
        self.at += usize::from(is_next);
        is_next
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_array_splits_at_top_level_commas() {
        let text = r#"["a,b",[1,2],{"c":"]"},"\"",-0.5e7,null]"#;
        let parts = [r#""a,b""#, "[1,2]", r#"{"c":"]"}"#, r#""\"""#, "-0.5e7", "null"];
        assert_eq!(elements(text).unwrap(), parts);
        assert_eq!(elements("[]").unwrap(), Vec::<&str>::new());
        for text in ["{}", "1", "\"[]\""] {
            assert!(elements(text).is_none(), "{text}");
        }
    }

    #[test]
    fn parsing_invalid_text_terminates() {
        for text in ["", "[", "[é", "{\"", "{\"a", "[\"\\", "tr", "[tr", "{,}", "[[[\u{e9}]]]"] {
            parse(text);
            elements(text);
        }
        parse(&"[".repeat(1_000_000));
    }
}
