//! The login, the end of a session, and the state that viewers must not share.

use futures_util::StreamExt;
use serde_json::json;
use tombolo_replication::access::{Grant, Scope};

use super::{Mock, OWN, assert_has, grant, header, request, run, text};
use crate::{ConsoleAccess, ConsoleRequest, ResponseContent};

#[test]
fn only_a_get_of_an_embedded_file_is_an_asset() {
    let mock = Mock::healthy();
    let is_asset = |target, form| mock.console.asset(&request(target, form)).is_some();
    assert!(is_asset("/console.js", None) && is_asset("/console/assets/logo.svg?v=1", None));
    assert!(!is_asset("/console.js", Some("")) && !is_asset("/console/assets/none", None));
    assert!(!is_asset("/console", None) && !is_asset("/console/events", None));
}

#[test]
fn the_login_stands_alone_and_echoes_no_token() {
    let request = request("/console/items/item?token=s3cret", Some("token=s3cret"));
    let response = Mock::healthy().console.login(&request, 401, Some("<wrong>"));
    assert_eq!(response.status, 401);
    let page = text(response);
    assert_has(&page, &["<base href=\"./../\">", "action=\"login\"", "id=\"token\"", "wrong"]);
    for absent in ["s3cret", "<wrong>", "<nav", "<script"] {
        assert!(!page.contains(absent), "{absent}");
    }
}

#[test]
fn the_login_remembers_the_requested_page_also_after_a_wrong_token() {
    let console = &Mock::healthy().console;
    let action = "login?next=failover%3Ftable%3Dorders";
    for request in [
        request("/console/failover?table=orders&token=s3cret", None),
        request(&format!("/console/{action}"), Some("token=s3cret")),
    ] {
        let page = text(console.login(&request, 401, None));
        assert_has(&page, &[&format!("action=\"{action}\"")]);
    }
}

#[test]
fn only_a_principal_can_sign_out_even_of_a_read_only_console() {
    run(async {
        let mock = Mock::new(ConsoleAccess::ReadOnly);
        assert!(!mock.page("/console").await.contains("id=\"logout\""));
        mock.sign_in("ada", Grant::ALL);
        let page = mock.page("/console").await;
        assert_has(&page, &["id=\"logout\"", "ada"]);
        assert!(!page.contains("<ada>"));
    });
}

#[test]
fn the_entrance_leads_to_the_first_allowed_page() {
    run(async {
        let mock = Mock::healthy();
        for (scope, target, location) in [
            (Scope::Monitor, "/console/login", "./overview"),
            (Scope::Operate, "/console/overview", "./tables"),
            (Scope::Monitor, "/console/login?next=links%3Fat%3Da", "./links?at=a"),
            (Scope::Monitor, "/console/login?next=//other.example", "./overview"),
            (Scope::Read, "/console", "console/tables"),
        ] {
            mock.sign_in("ada", grant(&[scope]));
            assert_eq!(header(&mock.request(target, None).await, "location"), location);
        }
    });
}

#[test]
fn commands_use_https_over_tls() {
    run(async {
        let mock = Mock::healthy();
        let request = ConsoleRequest { is_tls: true, ..request("/console/links", None) };
        let page = text(mock.console.respond(mock.clone(), request).await);
        assert_has(&page, &["--admin-url https://localhost:7402"]);
    });
}

#[test]
fn principals_share_no_notice_and_no_answer_of_a_peer() {
    run(async {
        let mock = Mock::healthy();
        mock.sign_in("ada", Grant::ALL);
        assert_eq!(mock.request("/console/links/pause", Some("peer=eu-west")).await.status, 303);
        assert_has(&mock.page("/console/links").await, &["cell-eu-west_us-east"]);
        for (id, is_shown) in [("bob", false), ("ada", true)] {
            mock.sign_in(id, Grant::ALL);
            let page = text(mock.request("/console/links?notice=1", None).await);
            assert_eq!(page.contains("You paused"), is_shown);
            assert_eq!(page.contains("cell-eu-west_us-east"), is_shown);
        }
    });
}

#[test]
fn the_end_of_a_session_ends_its_streams_and_shows_the_login() {
    run(async {
        let mock = Mock::healthy();
        mock.sign_in("ada", Grant::ALL);
        let response = mock.request("/console/events?live=map", None).await;
        let ResponseContent::Events(mut events) = response.body else {
            panic!("the body is no stream")
        };
        events.next().await.unwrap();
        mock.edit(OWN, "region", |it| *it = json!({"status": 401}));
        let rest = events.take(100).collect::<String>().await;
        assert_eq!(rest.replace("event: beat\ndata: \n\n", ""), "event: ended\ndata: \n\n");
        assert_has(&text(mock.request("/console/map", None).await), &["id=\"login\""]);
    });
}
