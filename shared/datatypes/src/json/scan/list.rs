//! A batch is a list of small objects, such as `{"writes":[{"key":"a","put":1}]}`.
//!
//! One pass splits it into members, in linear time and without copying them.

use std::borrow::Cow;

use super::{JsonError, JsonText, Scanner};

/// The unescaped names and the values of an object.
type Members<'a> = Vec<(Cow<'a, str>, &'a str)>;

impl JsonText {
    /// Splits `{"NAME":[{…},…]}`, and keeps the first `members_max` members of the first `objects_max` objects.
    /// Returns `None` for any other text.
    ///
    /// Each value is checked as by [`Self::parse`], except that names may repeat.
    pub fn split_list<'a>(
        text: &'a str,
        name: &str,
        objects_max: usize,
        members_max: usize,
    ) -> Option<Vec<Members<'a>>> {
        let mut scanner = Scanner { checks_names: false, ..Scanner::new(text) };
        scanner.token(b'{').ok()?;
        if scanner.begin_member().ok()? != name {
            return None;
        }
        let objects = scanner
            .first_parts(*b"[]", objects_max, |scanner| {
                scanner.first_parts(*b"{}", members_max, Scanner::member)
            })
            .ok()?;
        scanner.token(b'}').ok()?;
        scanner.end().ok()?;
        Some(objects)
    }
}

impl<'a> Scanner<'a> {
    /// Reads each part between two brackets, and returns the first `max`.
    fn first_parts<T>(
        &mut self,
        [open, close]: [u8; 2],
        max: usize,
        read: impl Fn(&mut Self) -> Result<T, JsonError>,
    ) -> Result<Vec<T>, JsonError> {
        self.token(open)?;
        let mut parts = Vec::with_capacity(4);
        let mut has_next = !self.closes(close)?;
        while has_next {
            let part = read(self)?;
            if parts.len() < max {
                parts.push(part);
            }
            has_next = self.has_next(close)?;
        }
        Ok(parts)
    }

    fn member(&mut self) -> Result<(Cow<'a, str>, &'a str), JsonError> {
        let name = self.begin_member()?;
        let start = self.at;
        self.value(0)?;
        Ok((name, &self.source[start..self.at]))
    }

    /// Advances to a member's value, and returns its name.
    fn begin_member(&mut self) -> Result<Cow<'a, str>, JsonError> {
        self.skip_space();
        let name = self.name()?;
        self.token(b':')?;
        self.skip_space();
        Ok(name)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::Value;

    use super::*;

    proptest! {
        #[test]
        fn a_damaged_list_is_split_as_serde_json_reads_it(
            at in 0..38_usize,
            removed in 0..3_usize,
            inserted in r#"[\[\]{},:"1 \\n]{0,2}"#,
        ) {
            let mut text = r#"{"w":[{"a":[1,{"b":"]"}],"c":""} , { }] }"#.to_owned();
            text.replace_range(at..at + removed, &inserted);
            let parse = |text: &str| serde_json::from_str::<Value>(text).ok();
            let object = |members: Members<'_>| -> Value {
                members.into_iter().map(|(name, value)| (name, parse(value).unwrap())).collect()
            };
            let ours = JsonText::split_list(&text, "w", 9, 9);
            let expected = parse(&text).and_then(|json| json["w"].as_array().cloned());
            let expected = expected.filter(|list| list.iter().all(Value::is_object));
            prop_assert_eq!(ours.map(|list| list.into_iter().map(object).collect()), expected);
        }
    }

    #[test]
    fn the_first_objects_and_members_are_kept_as_they_were_sent() {
        let text =
            r#" { "w" : [ { "\u0061" : {"x": 1,"x":2} , "b":"]", "c":3 }, { }, {"d":4} ] } "#;
        let first = vec![("a".into(), r#"{"x": 1,"x":2}"#), ("b".into(), r#""]""#)];
        assert_eq!(JsonText::split_list(text, "w", 2, 2), Some(vec![first, vec![]]));
        assert_eq!(JsonText::split_list(r#"{"w":[]}"#, "w", 2, 2), Some(vec![]));
    }

    #[test]
    fn any_other_text_is_no_list() {
        let whole = r#"{"w":[{"a":"b"}]}"#;
        let truncated = (0..whole.len()).map(|end| &whole[..end]);
        let others = [
            r#"{"r":[]}"#,
            r#"{"w":[1]}"#,
            r#"{"w":[{},]}"#,
            r#"{"w":[],"w":[]}"#,
            r#"{"w":[]}1"#,
            r#"{"w":[{},{"a":01}]}"#,
        ];
        for text in truncated.chain(others) {
            assert_eq!(JsonText::split_list(text, "w", 1, 1), None, "{text}");
        }
    }
}
