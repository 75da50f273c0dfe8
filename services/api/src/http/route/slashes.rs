//! This module suggests the path for a key whose slashes were not escaped as `%2F`.
//!
//! The suggestion is never followed, because a write must not reach a guessed item.

use super::Verb;

/// Returns `path` from `items/` on, with the key's slashes escaped, or `None` if it has no such key.
pub(crate) fn escaped(path: &str, verb: Option<Verb>) -> Option<String> {
    let (table, key) = path.strip_prefix("/v1/tables/")?.split_once("/items/")?;
    if table.contains('/') || !key.contains('/') {
        return None;
    }
    // Only a read can mean the history.
    let history = key.strip_suffix("/history").filter(|_| verb.is_some_and(Verb::is_safe));
    let (key, below) = history.map_or((key, ""), |key| (key, "/history"));
    Some(format!("items/{}{below}", key.replace('/', "%2F")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slashes_of_a_key_are_escaped_and_no_others() {
        for (path, verb, written) in [
            ("/v1/tables/t/items/a/b", Verb::Get, Some("items/a%2Fb")),
            ("/v1/tables/t/items/a%2Fb//c/", Verb::Put, Some("items/a%2Fb%2F%2Fc%2F")),
            ("/v1/tables/t/items/a/items/b", Verb::Put, Some("items/a%2Fitems%2Fb")),
            ("/v1/tables/t/items/a/b/history", Verb::Get, Some("items/a%2Fb/history")),
            ("/v1/tables/t/items/a/history", Verb::Delete, Some("items/a%2Fhistory")),
            ("/v1/tables/t/items/a", Verb::Put, None),
            ("/v1/tables/t/u/items/a/b", Verb::Get, None),
            ("/v1/tables/t/item/a/b", Verb::Get, None),
            ("/v2/tables/t/items/a/b", Verb::Get, None),
        ] {
            assert_eq!(escaped(path, Some(verb)).as_deref(), written, "{path}");
        }
    }
}
