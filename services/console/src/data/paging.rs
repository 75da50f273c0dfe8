//! Pages of lists: by the contract's cursors, or by position if the contract answers a list whole.

use std::time::Duration;

use serde::de::DeserializeOwned;
use tombolo_bodies::items::PageBody;

use crate::backend::AdminCall;
use crate::context::Context;
use crate::error::Error;
use crate::url::with_query;

/// The rows of a page.
pub(crate) const ROWS_MAX: usize = 50;
/// The calls that one page spends on skipping empty REST pages.
const CALLS: usize = 3;
/// A list with a longer answer is refreshed less often.
const CHEAP_BYTES: usize = 256 << 10;

/// The links to the first and the next page.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Pager {
    pub(crate) first: Option<String>,
    pub(crate) next: Option<String>,
}

/// One page. It may be empty and still have a next one.
pub(crate) struct Paged<T> {
    pub(crate) rows: Vec<T>,
    pub(crate) pager: Pager,
    /// The time between live updates.
    pub(crate) refresh: Duration,
}

impl Pager {
    pub(crate) fn new(link: &str, cursor: Option<&str>, next: Option<String>) -> Self {
        Self {
            first: cursor.map(|_| link.to_owned()),
            next: next.map(|next| with_query(link, &[("cursor", &next)])),
        }
    }
}

/// Reads `target` from the request's cursor on. `link` leads to the first page.
pub(crate) async fn fetch<T: DeserializeOwned>(
    cx: &Context,
    target: &str,
    link: &str,
) -> Result<Paged<T>, Error> {
    let start = cx.filled("cursor");
    let limit = ROWS_MAX.to_string();
    let mut cursor = start.unwrap_or_default().to_owned();
    let mut calls = 0;
    loop {
        let target = with_filled(target, &[("limit", &limit), ("cursor", &cursor)]);
        let reply = cx.send(AdminCall::get(target)).await?;
        let PageBody { items: rows, next, .. } = reply.json()?;
        calls += 1;
        match next {
            Some(next) if rows.is_empty() && calls < CALLS => cursor = next,
            next => {
                let refresh = refresh(calls == 1 && reply.body.len() <= CHEAP_BYTES);
                return Ok(Paged { rows, pager: Pager::new(link, start, next), refresh });
            }
        }
    }
}

/// The page of `all` that begins at the position `cursor`.
pub(crate) fn slice<T>(all: Vec<T>, cursor: Option<&str>, link: &str) -> Result<Paged<T>, Error> {
    let start = cursor.map_or(Ok(0), str::parse::<usize>);
    let start = start.map_err(|_| {
        Error::Input("The page cursor is invalid. Go back to the first page.".to_owned())
    })?;
    let end = start.saturating_add(ROWS_MAX);
    let pager = Pager::new(link, cursor, (end < all.len()).then(|| end.to_string()));
    let refresh = refresh(all.len() <= 20 * ROWS_MAX);
    Ok(Paged { rows: all.into_iter().skip(start).take(ROWS_MAX).collect(), pager, refresh })
}

fn refresh(is_cheap: bool) -> Duration {
    Duration::from_secs(if is_cheap { 1 } else { 10 })
}

/// Appends the pairs whose value is not empty to the query of `target`.
pub(crate) fn with_filled(target: &str, pairs: &[(&str, &str)]) -> String {
    let filled: Vec<_> = pairs.iter().copied().filter(|(_, value)| !value.is_empty()).collect();
    with_query(target, &filled)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_hold_every_row_once_and_the_last_has_no_next() {
        let all: Vec<_> = (0..100).collect();
        let [first, last] = [None, Some("50")].map(|at| slice(all.clone(), at, "tables").unwrap());
        assert_eq!(first.pager, Pager { first: None, next: Some("tables?cursor=50".into()) });
        assert_eq!(last.pager, Pager { first: Some("tables".into()), next: None });
        assert_eq!([first.rows, last.rows].concat(), all);
        assert!(slice(all, Some("-1"), "tables").is_err());
    }
}
