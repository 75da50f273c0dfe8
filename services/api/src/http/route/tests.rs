//! These tests cover the matching of paths and methods.

use super::*;

#[test]
fn a_key_keeps_its_escapes_and_ends_at_a_bare_slash() {
    let key = |path| match Route::parse(path, ListenerKind::Api) {
        Some(Route::Item { table: "t", key }) => Some(key),
        _ => None,
    };
    assert_eq!(key("/v1/tables/t/items/a%2Fb"), Some(KeyLocation::Path("a%2Fb")));
    assert_eq!(key("/v1/tables/t/items/.."), Some(KeyLocation::Path("..")));
    assert_eq!(key("/v1/tables/t/items/"), Some(KeyLocation::Path("")));
    assert_eq!(key("/v1/tables/t/item"), Some(KeyLocation::Query));
    assert_eq!(key("/v1/tables/t/items/a/b"), None);
    assert_eq!(key("/v1/tables/t/item/a"), None);
}

#[test]
fn items_without_a_key_is_the_scan_route() {
    let items = Some(Route::Items { table: "t" });
    assert_eq!(Route::parse("/v1/tables/t/items", ListenerKind::Api), items);
    assert_ne!(Route::parse("/v1/tables/t/items/", ListenerKind::Api), items);
}

#[test]
fn a_history_is_below_its_item_and_a_key_may_be_called_history() {
    let parse = |path| Route::parse(path, ListenerKind::Api);
    let history = |key| Some(Route::History { table: "t", key });
    assert_eq!(parse("/v1/tables/t/items/k/history"), history(KeyLocation::Path("k")));
    assert_eq!(parse("/v1/tables/t/item/history"), history(KeyLocation::Query));
    let item = Route::Item { table: "t", key: KeyLocation::Path("history") };
    assert_eq!(parse("/v1/tables/t/items/history"), Some(item));
    assert_eq!(parse("/v1/tables/t/items/k/history/x"), None);
    assert_eq!(parse("/v1/conflicts/1/forget"), None);
}

#[test]
fn nothing_but_the_exact_path_matches() {
    for path in ["", "//", "*", "/v1", "/v1/", "/v1//tables", "/v2/tables", "/livez/", "//livez"] {
        assert_eq!(Route::parse(path, ListenerKind::Admin), None, "{path}");
    }
    for path in ["/v1/links/eu-west", "/v1/links/eu-west/stop", "/v1/links/a/pause/b"] {
        assert_eq!(Route::parse(path, ListenerKind::Admin), None, "{path}");
    }
}

#[test]
fn the_api_listener_has_no_admin_routes() {
    let link = Route::Link { peer: "eu-west", action: LinkAction::Pause };
    assert_eq!(Route::parse("/v1/links/eu-west/pause", ListenerKind::Admin), Some(link));
    for path in [
        "/v1/links/eu-west/pause",
        "/v1/links",
        "/v1/digests",
        "/v1/verify",
        "/v1/backups",
        "/v1/members",
    ] {
        assert_eq!(Route::parse(path, ListenerKind::Api), None, "{path}");
    }
}

#[test]
fn allow_lists_exactly_the_accepted_methods() {
    let verbs = [
        (Verb::Get, "GET, HEAD"),
        (Verb::Put, "PUT"),
        (Verb::Patch, "PATCH"),
        (Verb::Delete, "DELETE"),
        (Verb::Post, "POST"),
    ];
    let paths = [
        "/v1/tables",
        "/v1/tables/t",
        "/v1/tables/t/item",
        "/v1/tables/t/items",
        "/v1/tables/t/item/history",
        "/v1/tables/t/indexes",
        "/v1/tables/t/indexes/i",
        "/v1/transactions",
        "/v1/batch",
        "/v1/reads",
        "/v1/changes",
        "/v1/conflicts",
        "/v1/conflicts/1/undo",
        "/v1/links/a/pause",
        "/v1/verify",
        "/v1/backups",
        "/v1/members",
        "/v1/members/a",
        "/v1/tokens",
        "/v1/tokens/a",
    ];
    for path in paths {
        let route = Route::parse(path, ListenerKind::Admin).unwrap();
        let taken = verbs.iter().filter(|(verb, _)| route.accepts(*verb)).map(|(_, name)| *name);
        assert_eq!(taken.collect::<Vec<_>>().join(", "), route.allow(), "{path}");
    }
}
