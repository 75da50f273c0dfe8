//! This module parses the lists in `If-Match` and `If-None-Match` (RFC 9110, sections 5.6.1 and 8.8.3).
//!
//! A list may have empty elements and span several lines, because proxies split and join them. A quoted comma
//! belongs to its tag. Unquoted tags are accepted, because people type them.

use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue, ToStrError};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EntityTag<'a> {
    /// `*`: any representation.
    Any,
    /// `"…"`: this exact representation.
    Strong(&'a str),
    /// `W/"…"`: an equivalent one.
    Weak(&'a str),
}

/// The elements of one line.
struct HeaderElements<'a>(&'a str);

/// Reads all lines of `name` in order. Fails if one is not ASCII.
pub(crate) fn read<'a>(
    headers: &'a HeaderMap,
    name: &HeaderName,
) -> Result<Vec<EntityTag<'a>>, ToStrError> {
    let mut tags = Vec::new();
    for line in headers.get_all(name) {
        tags.extend(HeaderElements(line.to_str()?).map(EntityTag::parse));
    }
    Ok(tags)
}

/// Joins the lines of `name` into one, for a peer that reads no more than one.
pub(crate) fn joined(headers: &HeaderMap, name: &HeaderName) -> Option<String> {
    let lines: Result<Vec<_>, _> = headers.get_all(name).map(HeaderValue::to_str).collect();
    lines.ok().filter(|lines| !lines.is_empty()).map(|lines| lines.join(", "))
}

impl<'a> EntityTag<'a> {
    pub(crate) fn parse(element: &'a str) -> Self {
        if element == "*" {
            return Self::Any;
        }
        let unquoted = |tag: &'a str| {
            tag.strip_prefix('"').and_then(|tag| tag.strip_suffix('"')).unwrap_or(tag)
        };
        match element.strip_prefix("W/") {
            Some(weak) => Self::Weak(unquoted(weak)),
            None => Self::Strong(unquoted(element)),
        }
    }
}

impl<'a> Iterator for HeaderElements<'a> {
    type Item = &'a str;

    fn next(&mut self) -> Option<&'a str> {
        let rest = self.0.trim_start_matches([' ', '\t', ',']);
        let mut is_quoted = false;
        let end = rest.find(|letter| {
            is_quoted ^= letter == '"';
            letter == ',' && !is_quoted
        });
        let (element, rest) = rest.split_at(end.unwrap_or(rest.len()));
        self.0 = rest;
        Some(element.trim_end()).filter(|element| !element.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use actix_web::http::header::IF_MATCH;

    use super::EntityTag::{Any, Strong, Weak};
    use super::*;

    fn lines(lines: &[&'static str]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for line in lines {
            headers.append(IF_MATCH, HeaderValue::from_static(line));
        }
        headers
    }

    #[test]
    fn empty_elements_and_line_ends_only_separate_tags() {
        for (input, tags) in [
            (&["\"a\", \"b\""][..], &[Strong("a"), Strong("b")][..]),
            (&[",, \"a\" ,\t, b,"], &[Strong("a"), Strong("b")]),
            (&["\"a\"", "", " , ", "W/\"b\""], &[Strong("a"), Weak("b")]),
            (&["\"a,*,b\",*"], &[Strong("a,*,b"), Any]),
            (&["\"\""], &[Strong("")]),
            (&["\"a"], &[Strong("\"a")]),
            (&["", ","], &[]),
            (&[], &[]),
        ] {
            assert_eq!(read(&lines(input), &IF_MATCH).unwrap(), tags, "{input:?}");
        }
    }

    #[test]
    fn several_lines_are_one_list() {
        assert_eq!(joined(&lines(&["\"a\"", "\"b\""]), &IF_MATCH).unwrap(), "\"a\", \"b\"");
        assert_eq!(joined(&lines(&[]), &IF_MATCH), None);
    }
}
