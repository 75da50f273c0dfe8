//! Forms offer what fits, and report what happened.

use serde_json::json;

use super::{Mock, OWN, SINCE, assert_has, header, run};

#[test]
fn a_new_table_is_offered_the_resolvers_of_its_type() {
    run(async {
        let page = Mock::healthy().page("/console/tables/new?type=set").await;
        let field = page.split("name=\"resolver\"").nth(1).unwrap().split("</select>").next();
        let values: Vec<_> = field.unwrap().split('"').skip(1).step_by(2).collect();
        assert_eq!(values, ["add_wins", "remove_wins"]);
    });
}

#[test]
fn the_state_of_the_home_decides_the_kind_of_move() {
    run(async {
        for (state, chosen, absent) in
            [("lagging", "planned", "unplanned"), ("down", "unplanned", "planned")]
        {
            let mock = Mock::healthy();
            mock.set_link(OWN, "ap-southeast", state, "");
            let page = mock.page("/console/failover?table=accounts").await;
            assert_has(&page, &[&format!("value=\"{chosen}\" checked")]);
            assert!(!page.contains(&format!("kind-{absent}")));
        }
    });
}

#[test]
fn an_unconfirmed_table_is_a_success_only_if_it_is_in_effect() {
    run(async {
        let mock = Mock::healthy();
        let create = async |outcome| {
            let problem = json!({
                "status": 503, "code": "definition_pending", "title": "", "detail": "",
                "outcome": outcome, "regions": ["eu-west"], "warning": "reads may be stale",
            });
            mock.edit(OWN, "tables/t", |it| *it = problem);
            mock.request("/console/tables/new", Some("name=t")).await
        };
        assert_eq!(create("unknown").await.status, 503);
        assert!(header(&create("applied_locally").await, "location").ends_with("tables?notice=1"));
        let page = super::text(mock.request("/console/tables?notice=1", None).await);
        assert_has(
            &page,
            &["Table t was created.", "not yet confirmed by eu-west", "reads may be stale"],
        );
    });
}

#[test]
fn picked_fields_need_the_previewed_version_and_keep_the_deadline() {
    run(async {
        let mock = Mock::healthy();
        let side = |n| json!({"value": {"a": n, "b": n}, "region": OWN, "written_at": SINCE});
        let history = json!({"key": "k", "version": "v2", "writes": [], "conflicts": [{
            "id": "1", "table": "users", "key": "k", "path": "", "state": "open",
            "resolver": "last_write_wins", "reason": "", "kept": side(1), "lost": side(2),
        }]});
        let item = json!({
            "key": "k", "value": {"a": 1, "b": 1}, "version": "v2", "conflicts": 2,
            "written_at": SINCE, "written_in": OWN, "expires_at": SINCE,
        });
        mock.edit(OWN, "tables/users/item/history", |it| *it = history);
        mock.edit(OWN, "tables/users/item", |it| *it = item);
        mock.edit(OWN, "conflicts", |it| *it = json!({"conflicts": []}));
        let target = "/console/conflicts/pick?conflict=id=1%26table=users%26key=k%26version=";
        assert_has(&mock.page(target).await, &["closes 1 other open conflict", "Expires"]);
        for (version, ttl, status) in
            [("", "9", 400), ("v1", "9", 412), ("v2", "", 303), ("v2", "9", 303)]
        {
            let form = format!("field-1=lost&ttl_ms={ttl}");
            assert_eq!(
                mock.request(&format!("{target}{version}"), Some(&form)).await.status,
                status
            );
        }
        let put = |deadline| format!("PUT /v1/tables/users/item?key=k&{deadline}");
        assert_eq!(mock.changes(), ["expires_at_ms=1767323045000", "ttl_ms=9"].map(put));
        assert_eq!(mock.bodies(), [r#"{"a":1,"b":2}"#; 2]);
    });
}
