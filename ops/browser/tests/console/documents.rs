//! Documents, deadlines, indexes, transactions and the live page of changes.

use serde_json::json;
use tombolo_browser::{ConsoleCluster, Tab};

use crate::pages::assert_readable;

#[test]
fn a_document_is_created_patched_and_found_through_an_index() {
    let cluster = ConsoleCluster::start();
    let us = &cluster.regions[0];
    let tab = Tab::new(us);
    tab.resize(360, 740);
    tab.open("tables/new");
    tab.fill("[name=name]", "users");
    tab.fill("[name=type]", "document");
    tab.fill("[name=fields]", r#"{"/views":{"type":"counter"}}"#);
    tab.fill("[name=ttl_ms]", "2 hours");
    tab.see(".command", "--ttl 7200000ms");
    tab.follow("#submit", "");
    tab.see("#table-users", "Items expire after 2 h");

    tab.follow("#table-users a", "Change");
    tab.fill("#index-form [name=index]", "by_city");
    tab.fill("#index-form [name=index_fields]", "/city");
    tab.see("#index-form .command", "--index by_city=/city");
    tab.follow("#add-index", "");
    tab.see("#index-by_city", "Ready");
    assert_readable(&tab);

    tab.open("items/transaction?table=users");
    let put = |key, city| json!({"table": "users", "key": key, "put": {"city": city}});
    tab.fill("[name=writes]", &json!([put("ann", "Bern"), put("bo", "Rome")]).to_string());
    tab.follow("#submit", "");
    tab.click("#by-index", "");
    tab.fill("#look-up [name=equal]", "Rome");
    tab.follow("#look-up button", "");
    assert_eq!(tab.count("#items a.key"), 1);
    assert_readable(&tab);

    tab.follow("#items a.key", "bo");
    tab.see("#copy-us-east .expiry", "Expires at");
    tab.click("#by-patch", "");
    tab.click("#patch-operations", "");
    tab.fill("#patch [name=value]", r#"{"increment":{"/views":2}}"#);
    tab.fill("#patch [name=ttl_ms]", "none");
    tab.see("#patch .command", "--ttl none");
    tab.follow("#apply", "");
    assert_readable(&tab);
    assert_eq!(us.value("users", "bo"), json!({"city": "Rome", "views": 2}));
    assert_eq!(tab.count("#copy-us-east .expiry"), 0);

    tab.open("tables/edit?table=users");
    tab.follow("#index-by_city a", "Drop");
    tab.fill("#confirm", "by_city");
    tab.follow("#submit", "");
    tab.see("#indexes", "No indexes");
}

#[test]
fn documents_from_another_region_appear_as_text_among_the_changes() {
    let cluster = ConsoleCluster::start();
    let [us, eu, _] = &cluster.regions;
    us.define("notes", &json!({"type": "document"}));
    let tab = Tab::new(us);
    tab.resize(360, 740);
    tab.open("changes");
    tab.see("#changes", "Waiting for changes");
    let markup = "<b data-planted>bold</b>";
    eu.put("notes", markup, &json!({"text": markup}));
    tab.see("#change-1 .key", markup);
    tab.see("#change-1 .excerpt", markup);
    us.put("notes", "later", &json!({}));
    tab.see("#changes tbody tr:first-child", "later");
    tab.see("#change-1", "eu-west");
    assert_readable(&tab);
    assert_eq!(tab.count("[data-planted]"), 0);
}
