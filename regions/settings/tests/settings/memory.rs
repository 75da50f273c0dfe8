//! The memory bound lowers defaults, as the manual's table says, and keeps what was given.

use tombolo_settings::Settings;
use tombolo_settings::{MEMORY_BYTES_MIN, Origin};

use crate::load;

/// The shares of six bounds. Sizes are in MiB. The manual shows some of these rows.
const SHARES: &str = "
| `region.memory_bytes_max` | 192 | 256 | 512 | 1024 | 2048 | 4096 |
| `state.cache_bytes` | 6 | 8 | 16 | 32 | 64 | 64 |
| `overlay.seal_bytes` | 3 | 4 | 8 | 16 | 32 | 64 |
| `overlay.recent_bytes_max` | 6 | 8 | 16 | 32 | 64 | 64 |
| `overlay.collections_bytes_max` | 24 | 32 | 98 | 230 | 494 | 1024 |
| `requests.idempotency_bytes_max` | 24 | 32 | 64 | 128 | 256 | 256 |
| `http.connections_max` | 341 | 512 | 1194 | 2560 | 5290 | 10000 |
| `changes.streams_max` | 170 | 256 | 597 | 1280 | 2645 | 5000 |
| the budget of requests | 48 | 64 | 128 | 256 | 512 | 1024 |
| the sum | 188 | 244 | 500 | 1014 | 2041 | 3857 |
| bodies that are arriving | 6 | 8 | 16 | 32 | 64 | 128 |
| long heads, and bodies that wait | 12 | 16 | 32 | 64 | 128 | 256 |
| concurrent requests of HTTP connections | 12 | 16 | 32 | 64 | 128 | 256 |
| `http.unsent_bytes_max` | 12 | 16 | 32 | 64 | 128 | 256 |
| buffers of Redis clients | 16 | 21 | 42 | 85 | 170 | 341 |
| `redis.string_bytes_max` | 1 | 2 | 4 | 5 | 5 | 5 |
| rooms of editors | 24 | 32 | 64 | 128 | 256 | 512 |
| `replication.held_back_bytes_max` | 24 | 24 | 32 | 64 | 128 | 256 |
";

fn fitted(more: &str, available_mib: usize) -> (Settings, Vec<&'static str>) {
    let mut settings = load(more, &[]).unwrap();
    let excessive = settings.fit_memory(Some(available_mib << 20));
    settings.check().unwrap();
    (settings, excessive)
}

fn bounded(mib: usize) -> Settings {
    fitted(&format!("memory_bytes_max = {}", mib << 20), 1).0
}

#[test]
fn the_default_bound_is_three_quarters_of_the_memory_and_at_least_the_minimum() {
    assert_eq!(fitted("", 1_024).0.memory_bytes_max(), Some(768 << 20));
    assert_eq!(fitted("", 64).0.region.memory_bytes_max, MEMORY_BYTES_MIN);
    assert_eq!(load("", &[]).unwrap().memory_bytes_max(), None);
}

#[test]
fn ample_memory_changes_no_default() {
    let mut settings = bounded(4_096);
    assert!(settings.has_ample_memory() && !bounded(4_095).has_ample_memory());
    settings.region.memory_bytes_max = 0;
    assert_eq!(settings, load("", &[]).unwrap());
}

#[test]
fn the_shares_of_every_bound_sum_to_at_most_that_bound() {
    let defaults = load("", &[]).unwrap();
    for mib in (192..=8_192).step_by(8).chain([1 << 16, 1 << 20]) {
        let mut settings = defaults.clone();
        settings.region.memory_bytes_max = mib << 20;
        settings.fit_memory(None);
        assert!(settings.planned_memory_bytes() <= mib << 20, "{mib} MiB");
    }
}

#[test]
fn a_bound_below_the_minimum_is_refused() {
    assert_eq!(
        load("memory_bytes_max = 512", &[]).unwrap_err().to_string(),
        "region.memory_bytes_max = 512 is too small; a region needs at least 201326592 (192 MiB)"
    );
}

#[test]
fn a_given_setting_stays_and_is_named_if_it_does_not_fit() {
    let given = "[state]\ncache_bytes = 268435456";
    let (settings, excessive) = fitted(given, 512);
    assert_eq!((settings.state.cache_bytes, excessive), (256 << 20, vec!["state.cache_bytes"]));
    assert!(fitted(given, 8_192).1.is_empty());
}

#[test]
fn the_table_for_sizing_shows_true_shares() {
    let manual = include_str!("../../../../docs/operating/sizing.md");
    let start = manual.find("| `region.memory_bytes_max` |").unwrap();
    let (table, _) = manual[start..].split_once("\n\n").unwrap();
    for row in table.lines().filter(|row| !row.starts_with("|-")) {
        let is_known = SHARES.trim().lines().any(|share| row.starts_with(share));
        assert!(is_known, "wrong row: {row}");
    }
}

#[test]
fn every_share_follows_the_bound() {
    let columns = [192, 256, 512, 1_024, 2_048, 4_096].map(bounded);
    let assert_row = |name: &str, cell: &dyn Fn(&Settings) -> usize| {
        let row = format!(
            "| {name} | {} |",
            columns.each_ref().map(|it| cell(it).to_string()).join(" | ")
        );
        assert!(SHARES.contains(&row), "missing row: {row}");
    };
    assert_row("`region.memory_bytes_max`", &|it| it.region.memory_bytes_max >> 20);
    assert_row("bodies that are arriving", &|it| it.memory_shares().arriving_bytes >> 20);
    assert_row("the budget of requests", &|settings| settings.memory_shares().budget_bytes >> 20);
    for name in ["concurrent requests of HTTP connections", "long heads, and bodies that wait"] {
        assert_row(name, &|settings| settings.memory_shares().connections_bytes >> 20);
    }
    assert_row("rooms of editors", &|settings| settings.memory_shares().rooms_bytes >> 20);
    assert_row("the sum", &|settings| settings.planned_memory_bytes() >> 20);
    assert_row("buffers of Redis clients", &|it| it.memory_shares().redis_bytes >> 20);
    for (index, setting) in columns[0].effective().into_iter().enumerate() {
        if setting.origin == Origin::Derived {
            assert!(setting.is_per_region);
            let unit = if setting.key.contains("bytes") { 1 << 20 } else { 1 };
            let cell = |it: &Settings| it.effective()[index].value.parse::<usize>().unwrap() / unit;
            assert_row(&format!("`{}`", setting.key), &cell);
        }
    }
}
