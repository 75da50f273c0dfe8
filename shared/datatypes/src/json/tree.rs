//! This parser builds a borrowed tree from a validated text, to compare values and split arrays.
//!
//! It takes one pass and memory proportional to the text. Invalid text yields an arbitrary tree.

use std::borrow::Cow;

use super::JsonText;
use super::escapes::unescaped;

/// A JSON value. The variants follow the order of [`super::order`].
#[derive(Debug)]
pub(super) enum Node<'a> {
    Null,
    Boolean(bool),
    Number(&'a str),
    Text(Cow<'a, str>),
    Array(Vec<Node<'a>>),
    /// The members, sorted by name.
    Object(Vec<(Cow<'a, str>, Node<'a>)>),
}

/// Parses a validated, compact `text`.
pub(super) fn parse(text: &str) -> Node<'_> {
    Reader { text, at: 0 }.value(0)
}

/// Returns the texts of an array's elements, or `None` if `text` is not an array.
pub(super) fn elements(text: &str) -> Option<Vec<&str>> {
    let mut reader = Reader { text, at: 0 };
    if !reader.takes(b'[') {
        return None;
    }
    let mut elements = Vec::new();
    while !reader.takes(b']') && reader.at < text.len() {
        let start = reader.at;
        reader.value(1);
        elements.push(&text[start..reader.at]);
        reader.takes(b',');
    }
    Some(elements)
}

struct Reader<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Reader<'a> {
    fn value(&mut self, depth: usize) -> Node<'a> {
        match self.text.as_bytes().get(self.at) {
            Some(b'{') if depth < JsonText::DEPTH_MAX => self.object(depth),
            Some(b'[') if depth < JsonText::DEPTH_MAX => self.array(depth),
            Some(b'"') => Node::Text(self.string()),
            Some(b't') => self.word("true", Node::Boolean(true)),
            Some(b'f') => self.word("false", Node::Boolean(false)),
            Some(b'-' | b'0'..=b'9') => self.number(),
            Some(b'n') => self.word("null", Node::Null),
            // The text is invalid, so stop parsing.
            _ => {
                self.at = self.text.len();
                Node::Null
            }
        }
    }

    fn array(&mut self, depth: usize) -> Node<'a> {
        self.at += 1;
        let mut nodes = Vec::new();
        while !self.takes(b']') && self.at < self.text.len() {
            nodes.push(self.value(depth + 1));
            self.takes(b',');
        }
        Node::Array(nodes)
    }

    fn object(&mut self, depth: usize) -> Node<'a> {
        self.at += 1;
        let mut members = Vec::new();
        while !self.takes(b'}') && self.at < self.text.len() {
            let name = self.string();
            self.takes(b':');
            members.push((name, self.value(depth + 1)));
            self.takes(b',');
        }
        members.sort_by(|(one, _), (other, _)| one.cmp(other));
        Node::Object(members)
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

    fn number(&mut self) -> Node<'a> {
        let start = self.at;
        let is_part = |byte: &u8| matches!(byte, b'+' | b'-' | b'.' | b'e' | b'E' | b'0'..=b'9');
        while self.text.as_bytes().get(self.at).is_some_and(is_part) {
            self.at += 1;
        }
        Node::Number(&self.text[start..self.at])
    }

    fn word(&mut self, word: &str, node: Node<'a>) -> Node<'a> {
        self.at = (self.at + word.len()).min(self.text.len());
        node
    }

    fn takes(&mut self, byte: u8) -> bool {
        let is_there = self.text.as_bytes().get(self.at) == Some(&byte);
        self.at += usize::from(is_there);
        is_there
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_array_is_taken_apart_at_its_own_commas() {
        let text = r#"["a,b",[1,2],{"c":"]"},"\"",-0.5e7,null]"#;
        let parts = [r#""a,b""#, "[1,2]", r#"{"c":"]"}"#, r#""\"""#, "-0.5e7", "null"];
        assert_eq!(elements(text).unwrap(), parts);
        assert_eq!(elements("[]").unwrap(), Vec::<&str>::new());
        for text in ["{}", "1", "\"[]\""] {
            assert!(elements(text).is_none(), "{text}");
        }
    }

    #[test]
    fn a_text_that_was_never_checked_ends_all_the_same() {
        for text in ["", "[", "[é", "{\"", "{\"a", "[\"\\", "tr", "[tr", "{,}", "[[[\u{e9}]]]"] {
            parse(text);
            elements(text);
        }
        parse(&"[".repeat(1_000_000));
    }
}
