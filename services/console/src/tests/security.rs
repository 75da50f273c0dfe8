//! The pages on tokens and the audit log.

use serde_json::{Value, json};

use super::{Mock, OWN, SINCE, assert_has, header, run, text};

#[test]
fn the_list_of_tokens_shows_each_grant_as_text() {
    run(async {
        let page = Mock::healthy().page("/console/tokens").await;
        assert_has(&page, &["id=\"revoke-t1\"", "a*", "1,000 requests/s", "Expired", "tokens-off"]);
        assert!(!page.contains("<shop>") && !page.contains("<k>"));
    });
}

#[test]
fn a_new_token_omits_empty_fields_and_shows_its_secret_in_the_answer() {
    run(async {
        let mock = Mock::healthy();
        mock.edit(OWN, "tokens", |it| *it = json!({"id": "t2", "token": "s3cret"}));
        let form = "name=ci&scopes=read&scopes=write&tables=a,+b*&key_prefix=&expires_in_s=1+min";
        let response = mock.request("/console/tokens/new", Some(form)).await;
        assert_eq!((response.status, header(&response, "cache-control")), (200, "no-store"));
        let page = text(response);
        assert_has(&page, &["id=\"new-token\">s3cret<"]);
        assert_eq!(page.matches("s3cret").count(), 1);
        let body: Value = serde_json::from_slice(&mock.calls.lock()[0].body).unwrap();
        let scopes = ["read", "write"];
        let tables = ["a", "b*"];
        assert_eq!(
            body,
            json!({"name": "ci", "scopes": scopes, "tables": tables, "expires_in_s": 60})
        );
        assert_has(
            &mock.page(&format!("/console/tokens/command?{form}")).await,
            &[
                "tombolo tokens create ci --scopes read,write --tables ",
                " --expires-in-s 60 --admin",
            ],
        );
    });
}

#[test]
fn further_grants_join_the_first_and_are_all_listed() {
    run(async {
        let mock = Mock::healthy();
        let form = "name=ci&scopes=read&grants=write:a,b:al:1%0D%0A%0D%0A";
        let grants = json!([{"scopes": ["read"], "tables": null, "key_prefix": null},
            {"scopes": ["write"], "tables": ["a", "b"], "key_prefix": "al:1"}]);
        mock.edit(OWN, "tokens", |it| *it = json!({"id": "t2", "token": "s3cret"}));
        assert_eq!(mock.request("/console/tokens/new", Some(form)).await.status, 200);
        let body: Value = serde_json::from_slice(&mock.calls.lock()[0].body).unwrap();
        assert_eq!(body, json!({"name": "ci", "grants": grants}));

        let mock = Mock::healthy();
        let command = mock.page(&format!("/console/tokens/command?{form}")).await;
        assert_has(&command, &["--grant", "read:*", "write:a,b:al:1"]);
        mock.edit(OWN, "tokens", |answer| answer["tokens"][0]["grants"] = grants);
        assert_has(&mock.page("/console/tokens").await, &["all tables", "a, b", "al:1"]);
    });
}

#[test]
fn a_bad_form_creates_no_token_and_keeps_its_input() {
    run(async {
        let mock = Mock::healthy();
        for form in ["name=ci", "name=ci&scopes=read&connections_max=x"] {
            let response = mock.request("/console/tokens/new", Some(form)).await;
            assert_eq!(response.status, 400);
            assert_has(&text(response), &["value=\"ci\""]);
        }
        assert_eq!(mock.changes(), [""; 0]);
    });
}

#[test]
fn a_revocation_needs_the_typed_name() {
    run(async {
        let mock = Mock::healthy();
        for (form, status) in [("confirm=yes", 400), ("confirm=<shop>", 303)] {
            assert_eq!(
                mock.request("/console/tokens/revoke?id=t1", Some(form)).await.status,
                status
            );
        }
        assert_eq!(mock.changes(), ["DELETE /v1/tokens/t1"]);
    });
}

#[test]
fn the_audit_log_has_pages_and_names_unreachable_regions() {
    run(async {
        let mock = Mock::healthy();
        let entry = json!({
            "id": "1", "at": SINCE, "region": OWN, "who": "<i>", "action": "login", "target": "<i>",
            "outcome": "forbidden",
        });
        let log = json!({"entries": [entry], "next": "c2", "unreachable": ["eu-west"]});
        mock.edit(OWN, "audit", |it| *it = log);
        let page = mock.page("/console/audit?cursor=c1&region=us-east").await;
        assert_has(
            &page,
            &["forbidden", "cursor=c2", "entries of eu-west, which cannot be reached"],
        );
        assert!(!page.contains("<i>"));
        let target = mock.calls.lock()[0].target.clone();
        assert_eq!(target, "/v1/audit?cursor=c1&limit=50&region=us-east");
    });
}
