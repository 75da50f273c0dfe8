//! A set or a document can outgrow one request. These functions split such a value into several.

use std::collections::BTreeMap;

use serde_json::Value;
use serde_json::value::RawValue;
use tombolo_datatypes::JsonText;

/// Splits an array that is longer than `bytes_max` into arrays that fit a patch of that size. Returns none for
/// any other value.
pub(super) fn of_set(value: &JsonText, bytes_max: usize) -> Vec<JsonText> {
    let is_long = value.as_str().len() > bytes_max;
    let elements = is_long.then(|| value.elements()).flatten().unwrap_or_default();
    let room = bytes_max - r#"{"add":[]}"#.len();
    let lists = lists(elements.iter().map(JsonText::as_str), room);
    lists.iter().map(|list| JsonText::from_checked(&format!("[{list}]"))).collect()
}

/// Returns patches of at most `bytes_max` that turn an empty document into `value`, if there are any.
///
/// Only a set makes an array longer than a request, so such an array is added to.
pub(super) fn of_document(value: &JsonText, bytes_max: usize) -> Option<Vec<String>> {
    let room = bytes_max - r#"{"set":{}}"#.len();
    let mut fields = Vec::new();
    let mut patches = Vec::new();
    let mut objects = vec![(String::new(), value.as_str())];
    while let Some((above, object)) = objects.pop() {
        let members: BTreeMap<String, &RawValue> = serde_json::from_str(object).ok()?;
        for (name, text) in members.iter().map(|(name, value)| (name, value.get())) {
            let pointer = format!("{above}/{}", name.replace('~', "~0").replace('/', "~1"));
            let quoted = Value::from(pointer.as_str()).to_string();
            let left = room.checked_sub(quoted.len() + ":{}".len())?;
            if text.len() <= left {
                fields.push(format!("{quoted}:{text}"));
            } else if text.starts_with('[') {
                let elements = JsonText::from_checked(text).elements()?;
                let lists = lists(elements.iter().map(JsonText::as_str), left);
                patches.extend(lists.iter().map(|it| format!(r#"{{"add":{{{quoted}:[{it}]}}}}"#)));
            } else {
                objects.push((pointer, text));
            }
        }
    }
    let lists = lists(fields.iter().map(String::as_str), room);
    patches.extend(lists.iter().map(|list| format!(r#"{{"set":{{{list}}}}}"#)));
    patches.iter().all(|patch| patch.len() <= bytes_max).then_some(patches)
}

/// Joins `texts` by commas into lists of at most `room` bytes. A longer text is a list of its own.
fn lists<'a>(texts: impl Iterator<Item = &'a str>, room: usize) -> Vec<String> {
    let mut lists: Vec<String> = Vec::new();
    for text in texts {
        match lists.last_mut() {
            Some(list) if list.len() + 1 + text.len() <= room => list.extend([",", text]),
            _ => lists.push(text.to_owned()),
        }
    }
    lists
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_array_is_split() {
        let split = |text| -> Vec<_> {
            let parts = of_set(&JsonText::from_checked(text), 17);
            parts.iter().map(|it| it.as_str().to_owned()).collect()
        };
        assert_eq!(
            split(r#"[1,2,3,4,5,"a,b,c,d,e",6]"#),
            ["[1,2,3,4]", "[5]", r#"["a,b,c,d,e"]"#, "[6]"]
        );
        assert_eq!(split("[1,2,3,4,5,6,7,8]"), [""; 0]);
        assert_eq!(split(r#""a string that is too long""#), [""; 0]);
    }

    #[test]
    fn a_document_is_split_by_its_fields_and_by_the_elements_of_its_sets() {
        let split = |text| of_document(&JsonText::from_checked(text), 28);
        assert_eq!(
            split(r#"{"a":1,"b":{},"o":{"/":null,"~":1.0},"s":[1,2,3,4,5,6,7]}"#).unwrap(),
            [
                r#"{"add":{"/s":[1,2,3,4,5,6]}}"#,
                r#"{"add":{"/s":[7]}}"#,
                r#"{"set":{"/a":1,"/b":{}}}"#,
                r#"{"set":{"/o/~1":null}}"#,
                r#"{"set":{"/o/~0":1.0}}"#,
            ]
        );
        for text in [r#"{"a":"a string that is too long"}"#, r#"{"s":["a long element"]}"#, "[]"] {
            assert_eq!(split(text), None);
        }
    }
}
