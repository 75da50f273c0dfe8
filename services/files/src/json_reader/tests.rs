//! Tests value boundaries and the messages for common typos.

use proptest::prelude::*;

use super::*;

/// All values of `text`, one after the other.
fn values(text: &[u8], buffer_bytes: usize) -> Result<Vec<String>, String> {
    let mut reader = JsonReader::new(BufReader::with_capacity(buffer_bytes, text));
    let mut values = Vec::new();
    while reader.peek().map_err(|error| error.to_string())?.is_some() {
        let piece = reader.value().map_err(|error| error.to_string())?;
        values.push(piece.json.as_str().to_owned());
    }
    Ok(values)
}

fn refused(text: &str) -> String {
    values(text.as_bytes(), 64).unwrap_err()
}

#[test]
fn each_value_ends_where_it_does_and_keeps_its_digits() {
    let text = br#" {"a": "}\"" , "b": [1.50, {}]}  "x,y" -1e5
        true[2][]null "#;
    let expected =
        [r#"{"a":"}\"","b":[1.50,{}]}"#, r#""x,y""#, "-1e5", "true", "[2]", "[]", "null"];
    for buffer_bytes in [1, 2, 7, 4_096] {
        assert_eq!(values(text, buffer_bytes).unwrap(), expected);
    }
}

#[test]
fn typos_are_explained_with_their_position() {
    for (text, expected) in [
        ("{\"a\":1,\n \"b\":2,\n}", "line 2, column 7: trailing comma; remove it"),
        ("[1, 2,]", "line 1, column 6: trailing comma; remove it"),
        ("{'a':1}", "line 1, column 2: unexpected single quote; JSON needs double quotes"),
        ("[\u{201c}a\u{201d}]", "line 1, column 2: unexpected typographic quote"),
        ("{a:1}", "line 1, column 2: \"a\" is not a JSON value"),
        ("[1 2]", "line 1, column 4: expected a comma or a colon"),
        ("[1, nulL]", "line 1, column 5: \"nulL\" is not a JSON value"),
        ("[`]", "line 1, column 2: unexpected character '`'"),
        ("{\"a\":1 \"b\":2}", "line 1, column 8: expected a comma or a colon"),
        ("[1, // one\n2]", "line 1, column 5: JSON does not allow comments"),
        ("{\"a\":None}", "line 1, column 6: \"None\" is not a JSON value"),
        ("NaN", "line 1, column 1: \"NaN\" is not a JSON value"),
        ("{\"a\":01}", "line 1, column 6: \"01\" is not a JSON value"),
        ("{\"a\":\"x\n\"}", "line 1, column 8: unterminated string"),
        ("[[1]", "line 1, column 1: unterminated value"),
        ("\"abc", "line 1, column 1: unterminated value"),
        ("{\"a\":1,\"a\":2}", "line 1, column 8: duplicate field \"a\""),
        (",", "line 1, column 1: unexpected character ','"),
    ] {
        let refused = refused(text);
        assert!(refused.starts_with(expected), "{text}: {refused}");
    }
}

#[test]
fn an_endless_value_is_refused() {
    let endless = BufReader::new((&b" \""[..]).chain(std::io::repeat(b'a')));
    let mut reader = JsonReader { value_bytes_max: 10_000, ..JsonReader::new(endless) };
    let refused = reader.value().unwrap_err().to_string();
    assert!(refused.starts_with("line 1, column 2: the entry exceeds 10000 bytes"), "{refused}");
}

proptest! {
    /// `serde_json` is the oracle of where each value ends.
    #[test]
    fn any_text_is_divided_as_an_established_parser_does(
        text in r#"([\[\]{},:"0-9\-. \\n]|"a"|true|\[1\]|\{"b":2\}){0,10}"#,
        buffer_bytes in 1_usize..20,
    ) {
        let oracle: Result<Vec<serde_json::Value>, _> =
            serde_json::Deserializer::from_str(&text).into_iter().collect();
        let ours = values(text.as_bytes(), buffer_bytes);
        if let (Ok(ours), Ok(oracle)) = (&ours, &oracle) {
            let ours = ours.iter().map(|value| serde_json::from_str(value));
            prop_assert_eq!(&ours.collect::<Result<Vec<serde_json::Value>, _>>().unwrap(), oracle);
        }
        // Only this reader refuses duplicate names. The parsers may also disagree on adjacent values.
        let is_stricter = ours.as_ref().is_err_and(|refused| refused.contains("duplicate field"));
        let is_one = oracle.is_ok_and(|values| values.len() < 2);
        prop_assert!(ours.is_ok() || !is_one || is_stricter, "{:?}", ours);
    }
}
