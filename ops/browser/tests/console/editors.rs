//! The parts of the data browser that run in the browser: the search form, the editor of fields, and time zones.

use serde_json::json;
use tombolo_browser::{ConsoleCluster, Tab};

use crate::pages::assert_readable;

#[test]
fn documents_are_filtered_counted_and_edited_by_field() {
    let cluster = ConsoleCluster::start();
    let us = &cluster.regions[0];
    us.define("issues", &json!({"type": "document", "fields": {"/votes": {"type": "counter"}}}));
    let issue = |votes| json!({"id": u64::MAX, "note": "<b>\r\nb\nc", "old": null, "votes": votes});
    us.load("issues", (0..60).map(|votes| (format!("i{votes}"), issue(votes))));
    let tab = Tab::new(us);
    tab.resize(360, 740);
    tab.set_time_zone("Asia/Tokyo");
    tab.open("items");
    tab.see("#count", "60 items");
    tab.fill("[name=where]", "votes");
    tab.fill("[name=operator]", "gt");
    tab.fill("[name=operand]", "57");
    tab.click("#columns summary", "");
    tab.click("[name=column][value='/id']", "");
    tab.follow("#find button", "Find");
    tab.see("#count", "2 matching items");
    assert_eq!([tab.count("[data-label=id]"), tab.count("[data-label=note]")], [0, 2]);
    assert_readable(&tab);

    tab.follow("#items a.key", "i59");
    us.put("issues", "i59", &issue(69));
    tab.fill("[aria-label='Value of votes']", "60");
    tab.fill("[aria-label='Value of note']", "<i>\nb\nc");
    tab.click("[aria-label='Remove old']", "");
    tab.click("button", "Add field");
    tab.fill(".name:focus", "done");
    tab.fill("[aria-label='Type of ']", "boolean");
    tab.fill("#zone", "local");
    tab.fill("#edit [name=ttl_ms]", "1 May 2099 9:00");
    tab.see("#edit output", "2099-05-01 09:00:00 UTC+09:00");
    assert_readable(&tab);
    tab.follow("#save", "");
    let item = us.get("/v1/tables/issues/items/i59");
    assert_eq!(
        item["value"],
        json!({"id": u64::MAX, "note": "<i>\r\nb\nc", "votes": 70, "done": false})
    );
    assert_eq!(item["expires_at"], "2099-05-01T00:00:00.000Z");

    us.define("redis-0", &json!({"type": "redis"}));
    tab.open("items/new?table=redis-0&type=hash");
    for (name, text) in [("key", "h"), ("name", "\"<b>\""), ("element", "\na</textarea>")] {
        tab.fill(&format!("[name={name}]"), text);
    }
    tab.follow("#save", "");
    tab.follow("#elements button", "Save");
    assert_readable(&tab);
    assert_eq!(us.value("redis-0", "h"), json!({"\"<b>\"": "\na</textarea>"}));
    tab.click("#elements button", "Remove");
    tab.follow("#elements button", "Remove?");
    tab.see("#copy-us-east", "Item not found");
}
