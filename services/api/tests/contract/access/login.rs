//! These tests cover the console's login and its cookie.

use serde_json::json;

use super::{Caller, Secured, column};
use crate::space;
use crate::support::{Reply, exchange, refused};

/// Returns a browser that shows a page of the console.
pub(super) fn browser(secured: &Secured) -> Caller {
    let origin = format!("Origin: http://{}", secured.running.admin);
    secured.anonymous().with(&origin).with("Content-Type: application/x-www-form-urlencoded")
}

pub(super) async fn log_in(secured: &Secured, token: &str) -> Reply {
    browser(secured).send("POST", "/console/login", &format!("token={token}")).await
}

pub(super) fn cookie(login: &Reply) -> String {
    format!("Cookie: {}", login.header("set-cookie").unwrap().split(';').next().unwrap())
}

#[actix_rt::test]
async fn a_session_opens_only_pages_and_ends_with_logout_or_revocation() {
    let secured = Secured::start().await;
    let (id, token) = secured.issue(json!({"name": "ada", "scopes": ["administer"]})).await;
    let first = log_in(&secured, &token).await;
    let second = log_in(&secured, &token).await;
    let set = first.header("set-cookie").unwrap();
    assert!(set.contains("; HttpOnly; SameSite=Strict") && !set.contains(&token), "{set}");
    let [first, second] = [first, second].map(|login| browser(&secured).with(&cookie(&login)));
    assert_eq!(first.get("/console/audit").await.status, 200);
    assert_eq!(first.get("/v1/tokens").await.status, 401);
    assert_eq!(first.at(secured.running.api).get("/docs").await.status, 401);

    assert_eq!(first.send("POST", "/console/logout", "").await.status, 303);
    assert_eq!(first.get("/console/audit").await.status, 401);
    assert_eq!(second.get("/console/audit").await.status, 200);
    secured.root.send("DELETE", &format!("/v1/tokens/{id}"), "").await.assert_success();
    assert_eq!(second.get("/console/audit").await.status, 401);

    let audit = secured.root.get(&space::in_default("/v1/audit")).await.json();
    let entries =
        column(&audit["entries"], "who").into_iter().zip(column(&audit["entries"], "action"));
    let own: Vec<_> =
        entries.filter_map(|(who, action)| (who == "ada").then_some(action)).collect();
    assert_eq!(own, ["logout", "login", "login"]);
    secured.stop().await;
}

#[actix_rt::test]
async fn a_login_leads_to_the_requested_page_and_never_out_of_the_console() {
    let secured = Secured::start().await;
    let token = secured.issue(json!({"scopes": ["monitor"]})).await.1;
    let login = browser(&secured).get("/console/failover?table=orders").await;
    let next = "failover%3Ftable%3Dorders";
    assert!(login.text().contains(&format!("action=\"login?next={next}\"")), "{}", login.text());
    let refused_form = browser(&secured).send("POST", "/console/links/resume", "peer=a").await;
    assert!(refused_form.text().contains("action=\"login\""), "{}", refused_form.text());
    for (next, location) in [
        (next, "failover?table=orders"),
        ("https://other.example", "overview"),
        ("//other.example", "overview"),
        ("tables/../../v1/tokens", "overview"),
    ] {
        let target = format!("/console/login?next={next}");
        let reply = browser(&secured).send("POST", &target, &format!("token={token}")).await;
        assert_eq!((reply.status, reply.header("location")), (303, Some(location)));
    }
    secured.stop().await;
}

#[actix_rt::test]
async fn another_origin_or_host_cannot_read_with_the_cookie() {
    let secured = Secured::start().await;
    let cookie =
        cookie(&log_in(&secured, &secured.issue(json!({"scopes": ["read"]})).await.1).await);
    let foreign = secured.anonymous().with(&cookie).with("Origin: http://evil.example");
    assert_eq!(foreign.get("/console/tables").await.refusal(), refused(403, "foreign_origin"));
    for (host, status) in [("localhost", 200), ("evil.example", 403)] {
        let request = format!("GET /console/tables HTTP/1.1\r\nHost: {host}\r\n{cookie}\r\n\r\n");
        assert_eq!(exchange(secured.running.admin, request.as_bytes()).await.status, status);
    }
    secured.stop().await;
}

#[actix_rt::test]
async fn failed_logins_are_slowed_while_tokens_are_served() {
    let secured = Secured::start().await;
    for _ in 0..6 {
        assert_eq!(log_in(&secured, "guess").await.status, 401);
    }
    // Each failure doubles the wait, so even a slow machine soon comes too early.
    let mut reply = log_in(&secured, "guess").await;
    while reply.status == 401 {
        reply = log_in(&secured, "guess").await;
    }
    assert_eq!((reply.status, reply.header("retry-after").is_some()), (429, true));
    let audit = secured.root.get(&space::in_default("/v1/audit")).await;
    assert!(column(&audit.json()["entries"], "outcome").contains(&"unauthenticated"));
    assert!(!audit.text().contains("guess"));
    secured.stop().await;
}
