//! The six entries, their tabs, and the addresses that lead to them.

use tombolo_replication::access::Grant;

use super::permissions::{cluster, links_of};
use super::{Mock, assert_has, run};

/// The text of the link that the navigation with this `id` marks as current.
fn current<'a>(page: &'a str, id: &str) -> Option<&'a str> {
    let navigation = page.split(&format!("<nav id=\"{id}\"")).nth(1)?.split("</nav>").next()?;
    navigation.split("aria-current").nth(1)?.split("</a>").next()?.rsplit('>').next()
}

#[test]
fn every_address_opens_under_one_of_six_entries() {
    run(async {
        let mock = cluster(&Grant::ALL);
        for (address, entry, tab, content) in [
            ("overview", "Overview", None, "alarms"),
            ("tables", "Tables", Some("Tables"), "table-users"),
            ("failover", "Tables", Some("Tables"), "table-accounts"),
            ("failover?table=accounts", "Tables", Some("Tables"), "plan"),
            ("items?table=users", "Tables", Some("Items"), "items"),
            ("changes", "Tables", Some("Changes"), "changes"),
            ("resolvers", "Tables", Some("Resolvers"), "resolvers"),
            ("conflicts", "Conflicts", None, "conflict-1"),
            ("map", "Regions", Some("Regions"), "map"),
            ("members", "Regions", Some("Regions"), "region-eu-west"),
            ("links", "Regions", Some("Links"), "matrix"),
            ("storage", "Regions", Some("Storage"), "backups"),
            ("convergence", "Regions", Some("Compare"), "verifications"),
            ("spaces", "Regions", Some("Spaces"), "placement"),
            ("settings", "Regions", Some("Settings"), "differences"),
            ("event-log", "Activity", Some("Events"), "event-log"),
            ("latency", "Activity", Some("Requests"), "routes"),
            ("audit", "Activity", Some("Audit"), "audit"),
            ("tokens", "Access", Some("Tokens"), "token-t1"),
        ] {
            let page = mock.page(&format!("/console/{address}")).await;
            assert_eq!(links_of(&page, "nav").len(), 6);
            assert_eq!([current(&page, "nav"), current(&page, "tabs")], [Some(entry), tab]);
            assert_has(&page, &[&format!("id=\"{content}\"")]);
        }
    });
}

#[test]
fn the_address_of_failover_lists_only_the_tables_with_a_home() {
    run(async {
        let page = Mock::healthy().page("/console/failover").await;
        assert!(page.contains("failover?table=accounts") && !page.contains("table-users"));
    });
}

#[test]
fn only_links_has_charts_of_lag_and_only_regions_names_the_coordinator() {
    run(async {
        let mock = Mock::healthy();
        for address in ["overview", "members", "links", "latency"] {
            let page = mock.page(&format!("/console/{address}")).await;
            assert_eq!(page.contains("data-chart=\"lag "), address == "links", "{address}");
            assert_eq!(page.contains("Coordinator"), address == "members", "{address}");
        }
    });
}
