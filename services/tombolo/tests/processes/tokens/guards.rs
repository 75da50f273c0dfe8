//! A request without a valid credential is refused, counted and logged, while other clients are served.

use serde_json::json;
use tombolo_settings::LogLevel;

use super::provider::{Provider, unsigned};
use super::{
    assert_not_in_files, assert_refused, client, create, id, issue, revoke, secret, start_alone,
    verdict,
};
use crate::support::{HttpClient, HttpCredentials, LocalRegion, eventually, item};

/// Checks the refusal of `token` on both listeners. `reason` is the metric's label, and `cause` is in the log.
fn assert_guarded(region: &LocalRegion, token: Option<&str>, reason: &str, cause: &str) {
    let credentials = HttpCredentials { ca: None, token: token.map(str::to_owned) };
    let counted =
        || region.metric(&format!("tombolo_access_refusals_total{{reason=\"{reason}\"}}"));
    let logged = || {
        let is_refusal = |line: &&str| line.contains("refused a request") && line.contains(cause);
        region.log().lines().filter(is_refusal).count()
    };
    let is_hidden = |text: &str| token.is_none_or(|token| !text.contains(secret(token)));
    let ask = |address, method, path: &str| {
        let mut client = HttpClient::with(address, credentials.clone());
        let reply = client.call(method, path, Some(&json!("refused"))).unwrap();
        assert_refused(&reply, 401, "unauthenticated");
        let challenge = reply.header("www-authenticate").unwrap();
        assert!(challenge.starts_with("Bearer realm="), "{challenge}");
        assert_eq!(challenge.contains("invalid_token"), token.is_some(), "{challenge}");
        assert!(reply.text().contains(cause) && is_hidden(&reply.text()), "{}", reply.text());
    };
    let counted_before = counted();
    let logged_before = logged();
    let path = item("notes", "al-1");
    ask(region.api, "PUT", &path);
    ask(region.admin, "POST", "/v1/tokens");
    assert_eq!((counted() - counted_before).to_string(), "2", "{cause}");
    // The log has at most one line a second for each reason.
    eventually("the refusal is logged", || {
        ask(region.api, "PUT", &path);
        assert_eq!(region.value("notes", "al-1"), "kept");
        logged() > logged_before
    });
    for path in ["/metrics", "/v1/audit", "/v1/tokens", "/v1/settings"] {
        let reply = region.call_admin("GET", path);
        assert!(reply.status == 200 && is_hidden(&reply.text()), "{path}: {}", reply.text());
    }
}

#[test]
fn a_missing_expired_revoked_or_wrong_token_is_refused_counted_and_logged() {
    let mut cluster = start_alone(&|settings| settings.log.level = LogLevel::Trace);
    let a = cluster.at("a");
    a.define("notes", "register");
    a.put("notes", "al-1", "kept");
    let expired = issue(a, &json!({"name": "brief", "scopes": ["write"], "expires_in_s": 1}));
    let [good, revoked] = ["good", "revoked"].map(|name| create(a, name));
    revoke(a, &revoked);
    let wrong = format!("tombolo_{}_{}", id(&good), secret(&revoked));

    assert_guarded(a, None, "missing", "has no token");
    let refusal = HttpClient::new(a.api).call("GET", "/v1/tables", None).unwrap().expect(401);
    assert!(refusal["remedy"].as_str().unwrap().contains("Bearer TOKEN"), "{refusal}");
    assert_guarded(a, Some(&revoked), "revoked", "was revoked");
    assert_guarded(a, Some(&wrong), "invalid", "is unknown");
    assert_guarded(a, Some(&good[1..]), "invalid", "is malformed");
    eventually("the token expires", || verdict(a, &expired).contains("has expired"));
    assert_guarded(a, Some(&expired), "expired", "has expired");

    client(a.api, &good).call("GET", &item("notes", "al-1"), None).unwrap().expect(200);
    for (address, path) in [(a.api, "/livez"), (a.api, "/readyz"), (a.admin, "/readyz")] {
        HttpClient::new(address).call("GET", path, None).unwrap().expect(200);
    }
    // An operator may paste a token in place of its id.
    assert_refused(&a.call_admin("DELETE", &format!("/v1/tokens/{good}")), 404, "no_such_token");
    let recovered = a.credentials.token.clone().unwrap();
    cluster.at_mut("a").stop();
    assert_not_in_files(cluster.folder(), &[&recovered, &good, &revoked, &expired]);
}

#[test]
fn only_a_jwt_that_the_provider_signed_for_this_audience_is_served() {
    let provider = Provider::new(1);
    let mut cluster = start_alone(&|settings| {
        settings.log.level = LogLevel::Trace;
        provider.configure(settings);
    });
    let a = cluster.at("a");
    a.define("notes", "register");
    let good = provider.sign("sub", "al");
    let mut al = client(a.api, &good);
    al.call("PUT", &item("notes", "al-1"), Some(&json!("kept"))).unwrap().expect(201);
    assert_refused(&al.call("GET", &item("notes", "bo-1"), None).unwrap(), 403, "forbidden");

    let refused = [
        (unsigned(), "invalid", "unsigned"),
        (provider.sign("aud", "other"), "invalid", "another audience"),
        (provider.sign("exp", 1_000), "expired", "has expired"),
        (Provider::new(2).sign("sub", "al"), "invalid", "wrong signature"),
    ];
    for (jwt, reason, cause) in &refused {
        assert_guarded(a, Some(jwt), reason, cause);
    }
    client(a.api, &good).call("GET", &item("notes", "al-1"), None).unwrap().expect(200);
    cluster.at_mut("a").stop();
    let all: Vec<_> = refused.iter().map(|(jwt, ..)| &**jwt).chain([&*good]).collect();
    assert_not_in_files(cluster.folder(), &all);
}
