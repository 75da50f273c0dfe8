//! The console of `default` reads the spaces of its own region, and nothing of the others.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::sleep;

use super::{Mock, OWN, assert_has, resources, run, text};

fn listed(name: &str, region: &str) -> Value {
    json!({
        "name": name, "id": name, "regions": [region], "outside": "refuse", "state": "active",
        "copies": [{"region": region, "state": "member"}], "here": {"role": "member"},
    })
}

#[test]
fn a_space_whose_only_copy_has_failed_is_not_called_active() {
    run(async {
        let mock = Mock::healthy();
        let mut failed = listed("us", OWN);
        mock.edit(OWN, "spaces", |list| list["spaces"] = json!([failed]));
        failed["here"]["status"] = json!("failed");
        mock.edit(OWN, "region", |region| region["spaces"] = json!([failed]));
        let page = text(mock.request("/console/spaces", None).await);
        assert_has(&page, &["<small>unavailable</small>"]);
    });
}

#[test]
fn the_overview_covers_the_local_spaces_and_forgets_their_reports() {
    run(async {
        let mock = Mock::healthy();
        let spaces = json!([listed("us", OWN), listed("eu", "eu-west")]);
        mock.edit(OWN, "region", |region| region["spaces"] = spaces.clone());
        mock.edit(OWN, "spaces", |list| list["spaces"] = spaces);
        let mut reports = resources(OWN);
        reports["links"]["links"][0]["state"] = json!("paused");
        reports["links"]["links"][0]["reason"] = json!("paused here");
        let cluster = json!({"regions": [reports], "unreachable": []});
        for (name, body) in [("cluster", cluster), ("tables", json!({"tables": []}))] {
            mock.resources.lock().insert((OWN.into(), format!("/spaces/us/v1/{name}")), body);
        }
        let overview = async || text(mock.request("/console", None).await);
        overview().await;
        sleep(Duration::from_secs(1)).await;
        let page = overview().await;
        assert_has(
            &page,
            &["is paused (space us)", "resume ap-southeast --space us", "Open the space us"],
        );
        assert!(!page.contains("links/resume"), "the button would act in `default`");

        sleep(Duration::from_mins(1)).await;
        assert!(!overview().await.contains("is paused"));

        mock.console.locate("eu-west", Some("https://eu.example/console"));
        let page = text(mock.request("/console/spaces", None).await);
        assert_has(&page, &["https://eu.example/spaces/eu/console", "tables?space=us"]);
        assert!(!page.contains("tables?space=eu"));
        assert!(mock.calls.lock().iter().all(|call| !call.target.contains("/spaces/eu")));
    });
}

#[test]
fn an_operator_s_page_names_the_spaces_that_it_omits() {
    run(async {
        let mock = Mock::healthy();
        let page = async |path: &str| text(mock.request(path, None).await);
        let alone = page("/console/links").await;
        assert!(!alone.contains("omitted-spaces") && !alone.contains("--space"));

        let spaces = json!([listed("default", OWN), listed("eu", "eu-west")]);
        mock.edit(OWN, "spaces", |list| list["spaces"] = spaces);
        assert_has(
            &page("/console/links").await,
            &["omitted-spaces", "spaces/eu/console/links", "links pause eu-west --space default"],
        );
        assert_has(&page("/console/failover").await, &["spaces/eu/console/failover"]);
    });
}
