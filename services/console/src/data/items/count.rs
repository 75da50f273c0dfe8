//! The number of items that match a search. A count that has spent its budget says "at least", and offers to go on.

use askama::Template;

use super::search::{SearchForm, gather};
use crate::context::Context;
use crate::format;
use crate::url::with_query;
use crate::view::{PageResult, Rendered};

#[derive(Template)]
#[template(path = "data/item_count.html")]
struct ItemCount {
    counted: String,
    /// The URL that counts on, if there is more.
    rest: Option<String>,
}

pub(in crate::data) async fn show(cx: &Context) -> PageResult {
    let search = SearchForm::of(cx, cx.required("table")?);
    let found = gather(cx, &(search.target()? + "&count=true")).await?;
    let before = cx.param("counted").and_then(|number| number.parse().ok());
    let count = found.count.saturating_add(before.unwrap_or_default());
    let rest = found.next.map(|next| {
        with_query(
            &search.link("items/count"),
            &[("cursor", &next), ("counted", &count.to_string())],
        )
    });
    Rendered::fragment(&ItemCount { counted: format::counted(count, search.noun()), rest })
}
