//! The conditions of the Items page become one selector: `votes`, `>` and `3` give `{"votes":{"$gt":3}}`.
//!
//! The region checks the selector. Operands stay text, so a long number keeps its digits.

use super::columns;
use crate::context::Context;
use crate::data::json::Json;
use crate::data::paging::with_filled;
use crate::error::Error;
use crate::url::with_query;

/// Each operator's name in a URL, and its label.
pub(super) const OPERATORS: [(&str, &str); 10] = [
    ("eq", "="),
    ("ne", "≠"),
    ("gt", ">"),
    ("gte", "≥"),
    ("lt", "<"),
    ("lte", "≤"),
    ("contains", "contains text"),
    ("has", "has element"),
    ("exists", "exists"),
    ("missing", "is missing"),
];

/// One line of the form. Without a field it concerns the whole value.
#[derive(Clone, Copy, Default)]
pub(super) struct FilterLine<'a> {
    pub(super) field: &'a str,
    operator: &'a str,
    pub(super) operand: &'a str,
}

/// An item must meet all lines and the typed selector.
pub(super) struct FilterForm<'a> {
    lines: Vec<FilterLine<'a>>,
    pub(super) typed: &'a str,
}

impl<'a> FilterForm<'a> {
    pub(super) fn of(cx: &'a Context) -> Self {
        let mut operators = cx.params("operator").into_iter();
        let mut operands = cx.params("operand").into_iter();
        let mut lines = Vec::new();
        for field in cx.params("where") {
            let operator = operators.next().unwrap_or("eq");
            let operand = operands.next().unwrap_or_default();
            if !field.is_empty() || !operand.is_empty() {
                lines.push(FilterLine { field: field.trim(), operator, operand });
            }
        }
        Self { lines, typed: cx.param("filter").unwrap_or_default().trim() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.lines.is_empty() && self.typed.is_empty()
    }

    /// The lines, and an empty one for the next condition.
    pub(super) fn shown_lines(&self) -> Vec<FilterLine<'a>> {
        [&self.lines[..], &[FilterLine::default()]].concat()
    }

    pub(super) fn added_to(&self, link: &str) -> String {
        let mut pairs = Vec::new();
        for &FilterLine { field, operator, operand } in &self.lines {
            pairs.extend([("where", field), ("operator", operator), ("operand", operand)]);
        }
        with_filled(&with_query(link, &pairs), &[("filter", self.typed)])
    }

    /// The selector, which is empty without conditions.
    pub(super) fn selector(&self) -> Result<String, Error> {
        // The region says what is wrong with a selector that is no JSON.
        if !self.typed.is_empty() && Json::parse(self.typed).is_err() {
            return Ok(self.typed.to_owned());
        }
        let mut parts = Vec::new();
        for line in &self.lines {
            parts.push(line.selector()?);
        }
        if !self.typed.is_empty() {
            parts.push(self.typed.to_owned());
        }
        let joined = parts.join(",");
        Ok(if parts.len() > 1 { format!(r#"{{"$and":[{joined}]}}"#) } else { joined })
    }
}

impl FilterLine<'_> {
    pub(super) fn uses(&self, operator: &str) -> bool {
        self.operator == operator
    }

    fn selector(&self) -> Result<String, Error> {
        let operand = Json::or_text(self.operand);
        let test = match self.operator {
            name @ ("eq" | "ne" | "gt" | "gte" | "lt" | "lte") => {
                format!(r#"{{"${name}":{operand}}}"#)
            }
            "contains" => format!(r#"{{"$regex":{}}}"#, Json::text(&literal_pattern(self.operand))),
            "has" => format!(r#"{{"$elemMatch":{{"$eq":{operand}}}}}"#),
            "exists" => r#"{"$exists":true}"#.to_owned(),
            "missing" => r#"{"$exists":false}"#.to_owned(),
            other => return Err(Error::Input(format!("There is no operator “{other}”."))),
        };
        let field = match self.field {
            "" => return Ok(test),
            pointer if pointer.starts_with('/') => &columns::dotted(pointer),
            dotted => dotted,
        };
        Ok(format!("{{{}:{test}}}", Json::text(field)))
    }
}

/// A regular expression that finds `text`, with ASCII letters in any case.
fn literal_pattern(text: &str) -> String {
    let mut pattern = "(?i)".to_owned();
    for letter in text.chars() {
        if r"\.+*?()|[]{}^$".contains(letter) {
            pattern.push('\\');
        }
        pattern.push(letter);
    }
    pattern
}
