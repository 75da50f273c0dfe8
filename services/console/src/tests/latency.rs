//! The routes of the Requests page.

use serde_json::json;

use super::{Mock, OWN, assert_has, run};

#[test]
fn the_busiest_call_leads_in_words_and_the_console_is_left_out() {
    run(async {
        let routes = [
            ("GET", "/console/{page}", 900),
            ("GET", "/readyz", 800),
            ("GET", "/v1/tables/{table}/items/{key}", 5),
            ("POST", "/v1/batch", 70),
        ];
        let routes = routes.map(|(method, route, requests)| {
            json!({
                "method": method, "route": route, "requests": [requests],
                "p50_ms": [1], "p95_ms": [2], "p99_ms": [3],
            })
        });
        let mock = Mock::healthy();
        mock.edit(OWN, "series", |it| it["routes"] = json!(routes));
        let page = mock.page("/console/latency").await;
        let links = page.split("href=\"latency?route=").skip(1);
        let words: Vec<_> = links.filter_map(|link| link.split(['>', '<']).nth(1)).collect();
        assert_eq!(words, ["Write a batch", "Read an item", "Readiness probe"]);
        assert_has(&page, &["<h2>Write a batch"]);
    });
}
