//! These tests cover the matching of paths and methods.

use super::*;

/// Returns the route of a path below the table `t`, and the key in that path.
fn route_and_key(path: &str) -> Option<(Route, Option<&str>)> {
    let matched = MatchedPath::parse(path, ListenerKind::Api)?;
    assert_eq!(matched.value(Variable::Table), Some("t"));
    Some((matched.route, matched.value(Variable::Key)))
}

#[test]
fn a_key_keeps_its_escapes_and_ends_at_a_bare_slash() {
    assert_eq!(route_and_key("/v1/tables/t/items/a%2Fb"), Some((Route::Item, Some("a%2Fb"))));
    assert_eq!(route_and_key("/v1/tables/t/items/.."), Some((Route::Item, Some(".."))));
    assert_eq!(route_and_key("/v1/tables/t/item"), Some((Route::ItemByQuery, None)));
    assert_eq!(route_and_key("/v1/tables/t/items/a/b"), None);
    assert_eq!(route_and_key("/v1/tables/t/item/a"), None);
}

#[test]
fn items_without_a_key_is_the_scan_route() {
    assert_eq!(route_and_key("/v1/tables/t/items"), Some((Route::Items, None)));
    assert_eq!(route_and_key("/v1/tables/t/items/"), Some((Route::Item, Some(""))));
}

#[test]
fn a_history_is_below_its_item_and_a_key_may_be_called_history() {
    assert_eq!(route_and_key("/v1/tables/t/items/k/history"), Some((Route::History, Some("k"))));
    assert_eq!(route_and_key("/v1/tables/t/item/history"), Some((Route::HistoryByQuery, None)));
    assert_eq!(route_and_key("/v1/tables/t/items/history"), Some((Route::Item, Some("history"))));
    assert_eq!(route_and_key("/v1/tables/t/items/k/history/x"), None);
    assert_eq!(route_and_key("/v1/conflicts/1/forget"), None);
}

#[test]
fn a_page_of_the_console_may_have_slashes() {
    let page = MatchedPath::parse("/console/links/resume", ListenerKind::Admin).unwrap();
    assert_eq!(page.value(Variable::Page), Some("links/resume"));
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
    let link = MatchedPath::parse("/v1/links/eu-west/pause", ListenerKind::Admin).unwrap();
    assert_eq!((link.route, link.value(Variable::Peer)), (Route::LinkPause, Some("eu-west")));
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
    assert_eq!(Route::Tables.allow(), "GET, HEAD");
    assert_eq!(Route::Item.allow(), "GET, HEAD, PUT, PATCH, DELETE");
    assert_eq!(Route::Resolver.allow(), "GET, HEAD, PUT, DELETE");
    assert_eq!(Route::Members.allow(), "GET, HEAD, POST");
    assert_eq!(Route::Member.allow(), "DELETE");
    assert_eq!(Route::Batch.allow(), "POST");
}

#[test]
fn peers_may_write_to_no_admin_route_but_those_of_links() {
    for route in Route::ALL {
        for verb in Verb::ALL.into_iter().filter(|verb| !verb.is_safe()) {
            let is_closed = route.is_admin_only() || route == Route::Changes;
            let is_on_link = verb == Verb::Post && route.template().starts_with("/v1/links/");
            assert_eq!(route.is_open_to_peers(Some(verb)), !is_closed || is_on_link);
        }
    }
    assert!(Route::Members.is_open_to_peers(Some(Verb::Get)));
    assert!(!Route::ConsolePage.is_open_to_peers(Some(Verb::Get)));
}

#[test]
fn no_row_hides_a_later_one() {
    for route in Route::ALL {
        let path = route.template().replace(['{', '}'], "");
        assert_eq!(Route::parse(&path, ListenerKind::Admin), Some(route), "{path}");
    }
}
