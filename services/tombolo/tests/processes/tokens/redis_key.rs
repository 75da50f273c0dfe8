//! The admin calls on a Redis key stay within the token's grants.

use serde_json::json;

use super::{issue, start_alone};

#[test]
fn a_redis_key_is_read_and_edited_only_under_a_grant_for_it() {
    let mut cluster = start_alone(&|_| {});
    let a = cluster.at_mut("a");
    a.define("redis-0", "redis");
    for key in ["other", "team", "team-own"] {
        a.put("redis-0", key, "text");
    }
    let grants = json!([
        {"scopes": ["read"], "key_prefix": "team"}, {"scopes": ["write"], "key_prefix": "team-"},
    ]);
    a.credentials.token = Some(issue(a, &json!({"name": "member", "grants": grants})));
    let edit =
        json!({"action": "expire", "type": "string", "expires_at_ms": 4_000_000_000_000_u64});
    for (key, read, written) in [("other", 403, 403), ("team", 200, 403), ("team-own", 200, 204)] {
        let target = format!("/v1/tables/redis-0/redis-key?key={key}");
        a.call_admin("GET", &target).expect(read);
        a.send_admin("PATCH", &target, Some(&edit)).expect(written);
        let page = a.call_admin("GET", &format!("/console/items/item?table=redis-0&key={key}"));
        assert_eq!(page.text().contains("id=\"edit\""), written == 204, "{key}");
    }
}
