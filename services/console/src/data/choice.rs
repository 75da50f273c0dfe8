//! The options of a `<select>`.

pub(crate) struct Choice {
    pub(crate) value: String,
    pub(crate) is_selected: bool,
}

pub(crate) fn choices<T: AsRef<str>>(
    values: impl IntoIterator<Item = T>,
    selected: &str,
) -> Vec<Choice> {
    let choice = |value: &str| Choice { value: value.to_owned(), is_selected: value == selected };
    values.into_iter().map(|value| choice(value.as_ref())).collect()
}
