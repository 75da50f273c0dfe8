//! A token that may not change a table can still learn whether the table fits a definition.

use serde_json::json;

use super::{Secured, column};
use crate::support::refused;

const TABLE: &str = "/v1/tables/reg";
const SAME: &str = r#"{"type":"register"}"#;
const INDEXED: &str = r#"{"type":"register","indexes":{"by_n":{"fields":["/n"]}}}"#;

#[actix_rt::test]
async fn a_denied_definition_lists_its_differences_and_changes_nothing() {
    let secured = Secured::start().await;
    let before = secured.root.get("/v1/tables").await.json();
    let application = secured.holder(json!({"scopes": ["read", "write"]})).await;
    for (definition, actions) in [(SAME, &[][..]), (INDEXED, &["patch"])] {
        let reply = application.send("PUT", TABLE, definition).await;
        assert_eq!(reply.refusal(), refused(403, "forbidden"));
        assert_eq!(column(&reply.problem()["differences"], "action"), actions);
        let remedy = "Define and change tables with a token that has the scope `administer`.";
        assert_eq!(reply.problem()["remedy"], remedy);
    }

    let stranger = secured.holder(json!({"scopes": ["read", "write"], "tables": ["other"]})).await;
    for (caller, method, path, body) in [
        (&stranger, "PUT", TABLE, INDEXED),
        (&application, "PUT", "/v1/tables/missing", SAME),
        (&application, "PUT", TABLE, "{"),
        (&application, "PATCH", TABLE, r#"{"ttl_ms":1000}"#),
    ] {
        let reply = caller.send(method, path, body).await;
        assert_eq!(reply.refusal(), refused(403, "forbidden"));
        assert_eq!(reply.problem().get("differences"), None, "{method} {path} {body}");
    }
    assert_eq!(secured.root.get("/v1/tables").await.json(), before);
    secured.stop().await;
}

#[actix_rt::test]
async fn a_request_without_a_token_learns_how_to_send_one() {
    let secured = Secured::start().await;
    let problem = secured.anonymous().send("PUT", TABLE, SAME).await.problem();
    assert_eq!(problem["detail"], "The request has no token");
    assert_eq!(
        problem["remedy"],
        "Send a valid token in the header `Authorization: Bearer TOKEN`."
    );
    assert_eq!(problem.get("differences"), None);
    secured.stop().await;
}
