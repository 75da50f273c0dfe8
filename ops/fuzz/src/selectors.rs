//! Fuzzes the `filter` and the `field` parameters of scans.

use tombolo_datatypes::{JsonText, Projection, Selector, Steps};

use crate::property::check_error;

/// Reads the lines of `bytes` as a selector, a value and the pointers of a projection.
///
/// # Panics
///
/// Panics if a selector and its negation both match, or a projection is no JSON.
pub fn selectors(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let mut lines = text.lines();
    let selector = Selector::parse(lines.next().unwrap_or_default()).inspect_err(check_error);
    let Ok(value) = JsonText::parse(lines.next().unwrap_or_default().as_bytes()) else { return };
    let matches = |selector: &Selector| selector.matches(value.as_str(), &mut Steps::default());
    if let Ok(selector) = selector {
        assert_eq!(Selector::parse(selector.as_str()).as_ref(), Ok(&selector));
        // Below an operator, `{}` is a value to compare with.
        if selector.as_str() != "{}"
            && matches(&selector) == Ok(true)
            && let Ok(negation) = Selector::parse(&format!(r#"{{"$not":{selector:?}}}"#))
        {
            assert_ne!(matches(&negation), Ok(true));
        }
    }
    if let Ok(Some(fields)) = Projection::parse(&lines.collect::<Vec<_>>()) {
        let mut projected = String::new();
        fields.apply(value.as_str(), &mut projected);
        assert!(JsonText::parse(projected.as_bytes()).is_ok(), "{projected}");
    }
}
