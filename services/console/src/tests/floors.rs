//! Bounded counters: floors and shares, their forms, and the alarm for deficits.

use std::sync::Arc;

use serde_json::json;

use super::{Mock, OWN, REGIONS, SINCE, assert_has, run};

/// A cluster whose table `users` holds a bounded counter that is 2 below its floor.
fn cluster() -> Arc<Mock> {
    let mock = Mock::healthy();
    mock.edit(OWN, "tables/users", |it| {
        (it["type"], it["resolver"]) = (json!("bounded_counter"), json!("merge"));
    });
    let item = json!({
        "key": "k", "value": 3, "floor": 5, "shares": {OWN: -3, "eu-west": 1},
        "version": "v", "written_at": SINCE, "written_in": OWN,
    });
    mock.edit(OWN, "tables/users/item", |it| *it = item);
    let history = json!({"key": "k", "version": "v", "writes": [], "conflicts": []});
    mock.edit(OWN, "tables/users/item/history", |it| *it = history);
    mock
}

#[test]
fn a_bounded_counter_shows_its_floor_shares_and_deficit_but_no_deadline() {
    run(async {
        let page = cluster().page("/console/items/item?table=users&key=k").await;
        let shares = ["data-share=\"us-east\">-3<", "data-share=\"eu-west\">1<"];
        assert_has(&page, &shares);
        assert_has(&page, &["floor\">5<", "2 below its floor", "Amount to add"]);
        assert!(!page.contains("ttl_ms") && !page.contains("name=\"floor\""), "{page}");
    });
}

#[test]
fn a_bounded_counter_is_created_with_a_put_and_adjusted_with_a_patch() {
    run(async {
        let mock = cluster();
        for (page, form, status) in [
            ("new?table=users", "key=k&value=100&floor=", 303),
            ("new?table=users", "key=k&value=0&floor=-7", 303),
            ("new?table=users", "key=k&value=1&floor=0.5", 400),
            ("item?table=users&key=k", "version=v&value=-3", 303),
        ] {
            let response = mock.request(&format!("/console/items/{page}"), Some(form)).await;
            assert_eq!(response.status, status, "{form}");
        }
        let calls = ["PUT", "PUT", "PATCH"].map(|it| format!("{it} /v1/tables/users/item?key=k"));
        assert_eq!(mock.changes(), calls);
        let bodies =
            [r#"{"floor":0,"value":100}"#, r#"{"floor":-7,"value":0}"#, r#"{"increment":-3}"#];
        assert_eq!(mock.bodies(), bodies);
    });
}

#[test]
fn the_deficits_of_all_regions_are_one_alarm_with_cause_and_remedy() {
    run(async {
        let mock = cluster();
        let deficit = json!({"table": "users", "key": "<marquee>", "amount": 2});
        for region in REGIONS {
            mock.edit(region, "region", |it| {
                it["deficits"] = json!({"count": 4, "items": [deficit]});
            });
        }
        let page = mock.page("/console").await;
        assert_eq!(page.matches("id=\"alarm-").count(), 1);
        let link = "key=%3Cmarquee%3E";
        assert_has(
            &page,
            &["4 bounded counters are below", "in users lacks 2.<", link, "tombolo patch users"],
        );
        assert!(!page.contains("<marquee"), "{page}");
    });
}
