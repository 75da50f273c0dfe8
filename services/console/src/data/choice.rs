//! The options of a `<select>`.

pub(super) struct Choice {
    pub(super) value: String,
    pub(super) is_selected: bool,
}

pub(super) fn choices<T: AsRef<str>>(
    values: impl IntoIterator<Item = T>,
    selected: &str,
) -> Vec<Choice> {
    let choice = |value: &str| Choice { value: value.to_owned(), is_selected: value == selected };
    values.into_iter().map(|value| choice(value.as_ref())).collect()
}
