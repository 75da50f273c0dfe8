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
        let history = json!({"key": "k", "version": "v", "writes": [], "conflicts": []});
        mock.edit(OWN, "tables/users/item/history", |it| *it = history);
        let page = mock.page("/console/items/item?table=users&key=k").await;
        assert_has(&page, &["string, base64", "Use a Redis client", "></textarea>"]);
        assert_eq!(page.matches("gICA").count(), 1, "{page}");
    });
}
