//! Documents, deadlines, indexes and transactions on the pages of tables and items.

use std::sync::Arc;

use serde_json::json;

use super::{Mock, OWN, SINCE, assert_has, run, text};

const MARKUP: &str = "/\"><marquee>";

/// A cluster whose table `users` holds documents, and builds an index.
fn cluster() -> Arc<Mock> {
    let mock = Mock::healthy();
    let table = json!({
        "name": "users", "type": "document", "resolver": "merge", "consistency": "eventual",
        "regions": [OWN], "ttl_ms": 60_000, "fields": {MARKUP: {"type": "counter"}},
        "id": "", "indexes": {"by": {"fields": [MARKUP, "/n"]}},
        "strategy": {"mode": "leader_follower", "home": OWN, "acks": "async", "group": "shop"},
    });
    let item = json!({
        "key": "k", "value": {}, "version": "v", "written_at": SINCE, "written_in": OWN, "expires_at": SINCE,
    });
    let index = json!({
        "name": "by", "fields": [MARKUP, "/n"], "state": "building", "items_done": 1200, "items_total": 5000,
    });
    let side = |value: u8| json!({"value": value, "region": OWN, "written_at": SINCE});
    let conflict = json!({
        "id": "1", "table": "users", "key": "k", "path": MARKUP, "state": "open",
        "resolver": "last_write_wins", "reason": "concurrent", "kept": side(1), "lost": side(2),
    });
    let write = json!({"path": MARKUP, "value": 1, "change": "", "region": OWN, "written_at": SINCE, "stands": true});
    for (name, body) in [
        ("tables", json!({"tables": [table]})),
        ("tables/users", table),
        ("tables/users/indexes", json!({"indexes": [index]})),
        ("tables/users/indexes/by", json!({"items": [item], "next": "on"})),
        ("tables/users/item", item),
        (
            "tables/users/item/history",
            json!({"key": "k", "version": "v", "writes": [write], "conflicts": []}),
        ),
        ("conflicts", json!({"conflicts": [conflict]})),
    ] {
        mock.edit(OWN, name, |it| *it = body);
    }
    mock
}

/// Sends a form. Returns the status, and the last change with its headers and body.
async fn submit(page: &str, form: &str) -> (u16, String) {
    let mock = cluster();
    let status = mock.request(&format!("/console/{page}"), Some(form)).await.status;
    let calls = mock.calls.lock();
    let change = calls.iter().rfind(|call| call.method != "GET").map(|call| {
        let headers: Vec<_> = call.headers.iter().map(|(_, value)| value.as_str()).collect();
        let body = String::from_utf8_lossy(&call.body);
        format!("{} {} {} {body}", call.method, call.target, headers.join(" "))
    });
    (status, change.unwrap_or_default())
}

#[test]
fn pages_show_progress_deadlines_and_paths_as_text() {
    run(async {
        let mock = cluster();
        for (page, parts) in [
            ("tables", &["Building: 1,200 of 5,000 items", "expire after 1 min", "group shop"][..]),
            ("tables/edit?table=users", &["Building: 1,200 of 5,000 items", "id=\"fields\""]),
            ("tables/drop-index?table=users&index=by", &["--drop-index by"]),
            ("items?index=by", &["data-until=", "Field 2 equals"]),
            (
                "items/item?table=users&key=k",
                &["Expires at", "id=\"patch\"", "tombolo patch users k"],
            ),
            ("conflicts", &[]),
        ] {
            let html = text(mock.request(&format!("/console/{page}"), None).await);
            assert_has(&html, parts);
            assert!(html.contains("marquee") && !html.contains("<marquee"), "{html}");
        }
    });
}

#[test]
fn a_look_up_carries_its_bounds_to_the_region_the_next_page_and_the_command() {
    run(async {
        let mock = cluster();
        let page =
            "/console/items?table=users&index=by&equal=a%26b&equal=&from=-1&to=&reverse=true";
        let html = text(mock.request(page, None).await).replace("&#38;", "&").replace("&amp;", "&");
        let bounds = "equal=a%26b&from=-1&reverse=true";
        let target = format!("/v1/tables/users/indexes/by?consistency=eventual&{bounds}&limit=50");
        assert!(mock.calls.lock().iter().any(|call| call.target == target));
        assert_has(
            &html,
            &[&format!("index=by&{bounds}&cursor=on"), "--index by --equal", "--from=-1 --reverse"],
        );
        let gap = mock.request("/console/items?index=by&equal=&equal=1", None).await;
        assert_eq!(gap.status, 400);
        assert_has(&text(gap), &["id=\"look-up\""]);
    });
}

#[test]
fn forms_send_patches_deadlines_indexes_and_transactions() {
    const ITEM: &str = "items/item?table=users&key=k";
    run(async {
        for (page, form, sent) in [
            (
                ITEM,
                "version=v&value={}&ttl_ms=none",
                r#"PUT /v1/tables/users/item?key=k&ttl_ms=none application/json "v" {}"#,
            ),
            (
                ITEM,
                "version=v&value={}&patch=merge&ttl_ms=",
                "PATCH /v1/tables/users/item?key=k application/merge-patch+json * {}",
            ),
            (
                ITEM,
                "version=v&value={}&patch=operations&ttl_ms=5",
                "PATCH /v1/tables/users/item?key=k&ttl_ms=5 application/json * {}",
            ),
            (
                ITEM,
                "version=v&value={}&ttl_ms=",
                r#"PUT /v1/tables/users/item?key=k&expires_at_ms=1767323045000 application/json "v" {}"#,
            ),
            (
                "tables/add-index?table=users",
                "index=i&index_fields=/a%0D%0A/b%0D%0A",
                r#"PATCH /v1/tables/users application/json {"indexes":{"i":{"fields":["/a","/b"]}}}"#,
            ),
            (
                "tables/drop-index?table=users",
                "index=by&confirm=by",
                r#"PATCH /v1/tables/users application/json {"indexes":{"by":null}}"#,
            ),
            (
                "items/transaction",
                "writes=[1.50]",
                r#"POST /v1/transactions application/json {"writes":[1.50]}"#,
            ),
        ] {
            assert_eq!(submit(page, form).await, (303, sent.to_owned()));
        }
        for (page, form) in [
            ("tables/drop-index?table=users", "index=by&confirm="),
            ("items/transaction", "writes=["),
        ] {
            assert_eq!(submit(page, form).await, (400, String::new()));
        }
    });
}

#[test]
fn a_refused_patch_keeps_its_text_in_its_own_form() {
    run(async {
        let form = Some("version=old&patch=operations&value=unfinished");
        let html = text(cluster().request("/console/items/item?table=users&key=k", form).await);
        let (edit, patch) = html.split_once("id=\"patch\"").unwrap();
        assert!(!edit.contains("unfinished") && !edit.contains("has changed"), "{edit}");
        assert_has(patch, &[">unfinished</textarea>", "value=\"operations\" checked"]);
    });
}

#[test]
fn all_saves_of_one_form_have_the_same_idempotency_key() {
    const ITEM: &str = "items/item?table=users&key=k";
    run(async {
        let mock = cluster();
        let path = format!("/console/{ITEM}");
        let keys = |html: String| -> Vec<String> {
            let fields = html.split(r#"name="save" value=""#).skip(1);
            fields.map(|rest| rest.split('"').next().unwrap().to_owned()).collect()
        };
        let first = keys(text(mock.request(&path, None).await));
        let second = keys(text(mock.request(&path, None).await));
        assert!(first.len() == 2 && first.iter().all(|key| !second.contains(key)), "{first:?}");

        for form in [r#"base={}&value={"n":1}"#, "value={}&patch=operations"] {
            let (_, sent) = submit(ITEM, &format!("version=v&save=the-key&{form}")).await;
            assert!(sent.starts_with("PATCH") && sent.contains(" the-key "), "{sent}");
        }
        // A refused form keeps its key.
        let refused = mock.request(&path, Some("version=v&save=the-key&base={}&value=[")).await;
        assert_eq!(keys(text(refused))[0], "the-key");
    });
}
