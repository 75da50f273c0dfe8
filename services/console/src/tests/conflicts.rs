//! The groups of the conflict inbox.

use serde_json::{Value, json};

use super::{Mock, OWN, SINCE, assert_has, run};

fn conflict(key: &str, table: &str, path: &str, kept_in: &str) -> Value {
    json!({
        "id": key, "table": table, "key": key, "path": path, "state": "open",
        "resolver": "last_write_wins", "reason": "concurrent",
        "kept": {"value": "Oslo", "region": kept_in, "written_at": SINCE},
        "lost": {"value": "Lisbon", "region": OWN, "written_at": SINCE},
    })
}

async fn cards(conflicts: &[Value]) -> Vec<String> {
    let mock = Mock::healthy();
    mock.edit(OWN, "conflicts", |it| it["conflicts"] = json!(conflicts));
    let page = mock.page("/console/conflicts").await;
    page.split("class=\"card group\"").skip(1).map(String::from).collect()
}

fn keys(card: &str) -> String {
    let rows = card.split("id=\"conflict-").skip(1);
    rows.filter_map(|row| row.split('"').next()).collect::<Vec<_>>().join(" ")
}

#[test]
fn conflicts_group_by_table_field_and_pair_of_regions() {
    run(async {
        let cards = cards(&[
            conflict("a", "users", "/city", "eu-west"),
            conflict("b", "users", "/<marquee>", "eu-west"),
            conflict("c", "users", "/city", "ap-southeast"),
            conflict("d", "accounts", "/city", "eu-west"),
            conflict("e", "users", "/city", "eu-west"),
        ])
        .await;
        assert_eq!(cards.iter().map(|card| keys(card)).collect::<Vec<_>>(), ["a e", "b", "c", "d"]);
        assert_has(
            &cards[0],
            &[">/city<", "2 on this page", "Kept (eu-west)", "Lost (us-east)", ">Restore 2…<"],
        );
        assert!(!cards[1].contains("Restore 1") && !cards.concat().contains("<marquee"));
    });
}

#[test]
fn the_elements_of_a_set_share_a_group_which_offers_only_what_suits_all() {
    run(async {
        let mut conflicts = [("a", "/red"), ("b", "/blue")]
            .map(|(key, path)| conflict(key, "users", path, "eu-west"));
        for conflict in &mut conflicts {
            conflict["resolver"] = json!("add_wins");
        }
        conflicts[1]["state"] = json!("dismissed");
        let [card] = &cards(&conflicts).await[..] else { panic!("there is not one group") };
        assert_has(card, &[">/red<", ">/blue<"]);
        assert!(!card.contains(" 2…"), "{card}");
    });
}
