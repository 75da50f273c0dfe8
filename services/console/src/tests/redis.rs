//! Redis keys show their type and their encoding.

use serde_json::json;

use super::{Mock, OWN, SINCE, assert_has, run};

#[test]
fn a_binary_redis_value_is_labelled_and_not_offered_as_text_to_save() {
    run(async {
        let mock = Mock::healthy();
        mock.edit(OWN, "tables/users", |it| {
            (it["type"], it["resolver"]) = (json!("redis"), json!("merge"));
        });
        let item = json!({
            "key": "k", "type": "string", "encoding": "base64", "value": "gICA",
            "version": "v", "written_at": SINCE, "written_in": OWN,
        });
        mock.edit(OWN, "tables/users/item", |it| *it = item);
        let key = json!({
            "key": "k", "type": "string", "version": "v", "written_at": SINCE, "written_in": OWN,
            "conflicts": 0, "bytes": 3, "length": 1, "start": 0,
            "elements": [{"name": "", "value": r"\x80\x80\x80", "binary": true, "truncated": false}],
        });
        mock.edit(OWN, "tables/users/redis-key", |it| *it = key);
        let history = json!({"key": "k", "version": "v", "writes": [], "conflicts": []});
        mock.edit(OWN, "tables/users/item/history", |it| *it = history);
        let page = mock.page("/console/items/item?table=users&key=k").await;
        assert_has(&page, &["String, 3 B", ">Binary<", r"\x80\x80\x80"]);
        assert!(!page.contains("<textarea"), "{page}");
    });
}
