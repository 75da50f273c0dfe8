//! The console of regions that ask for tokens.

use serde_json::json;
use tombolo_browser::{ConsoleCluster, Tab};
use tombolo_harness::eventually;

pub(crate) fn sign_in(tab: &Tab, token: &str) {
    tab.fill("#login #token", token);
    tab.follow("#login #submit", "");
}

/// Asserts that the browser has logged the refusal of a page with `status`, and nothing else.
#[track_caller]
pub(crate) fn assert_refused(tab: &Tab, status: &str) {
    let faults = tab.take_faults();
    let expected = format!("status of {status}");
    assert!(!faults.is_empty() && faults.iter().all(|it| it.contains(&expected)), "{faults:?}");
}

#[test]
fn an_administrator_creates_and_revokes_a_token_that_sees_only_its_own_pages() {
    let (cluster, root) = ConsoleCluster::start_with_tokens();
    let [us, eu, ap] = &cluster.regions;
    us.define_registers("notes");
    us.put("notes", "private-key", &json!(1));

    let tab = Tab::new(us);
    tab.open("links?at=eu-west");
    sign_in(&tab, "wrong");
    tab.see("#login #error", "token");
    assert_refused(&tab, "401");
    sign_in(&tab, &root);
    tab.see("#principal", "root");
    tab.see("#regions [aria-current]", "eu-west");

    tab.open("links");
    tab.wait_loaded();
    cluster.isolate(ap);
    tab.see("#link-ap-southeast[data-state=paused]", "");
    cluster.reconnect(ap);
    tab.see("#link-ap-southeast[data-state=up]", "");
    tab.open("items?table=notes");
    tab.see("#content", "private-key");

    tab.follow("#nav a", "Access");
    tab.follow("#create-token", "");
    tab.fill("#token-form [name=name]", "watcher");
    tab.click("#scope-monitor", "");
    tab.follow("#token-form #submit", "");
    let text = |selector| tab.read(selector, "textContent").as_str().unwrap().to_owned();
    let (monitor, id) = (text("#new-token"), text("#new-token-id"));
    tab.follow("#nav a", "Access");
    tab.see(&format!("#token-{id}"), "watcher");
    assert!(!text("body").contains(&monitor));

    // The new token holds in another region.
    let watcher = Tab::new(eu);
    eventually("the peer has the token", || eu.get("/v1/tokens").to_string().contains(&id));
    watcher.open("login");
    watcher.see("#login", "");
    assert_refused(&watcher, "401");
    sign_in(&watcher, &monitor);
    watcher.see("#principal", "watcher");
    watcher.see("#all-clear", "Every link is up");
    for entry in ["tables", "event-log"] {
        watcher.open(entry);
        for page in ["items", "conflicts", "tokens", "audit"] {
            assert_eq!(watcher.count(&format!("nav a[href={page}]")), 0, "{page}");
        }
    }
    for (page, refusal) in
        [("items?table=notes", "may not read"), ("tokens", "forbidden"), ("audit", "forbidden")]
    {
        watcher.open(page);
        watcher.see("#main", refusal);
        assert_eq!(watcher.evaluate("/private-key|root/.test(document.body.innerText)"), false);
    }
    assert_refused(&watcher, "403");

    watcher.open("links?at=us-east");
    watcher.wait_loaded();
    tab.follow(&format!("#revoke-{id}"), "");
    tab.fill("#confirm", "watcher");
    tab.follow("#submit", "");
    tab.see("#notice", "watcher was revoked");
    assert_eq!(tab.count(&format!("#token-{id}")), 0);
    // The revocation ends the session of the open page.
    watcher.see("#login[action='login?next=links%3Fat%3Dus-east']", "");
    for fault in watcher.finish() {
        assert!(fault.contains("status of 401"), "{fault}");
    }

    tab.follow("#nav a", "Activity");
    tab.follow("#tabs a", "Audit");
    tab.see("#audit tr", &format!("name=watcher scopes=monitor id={id}"));
    tab.see("#audit tr", &format!("/v1/tokens/{id} name=watcher"));

    tab.follow("#logout button", "");
    tab.see("#login", "");
    tab.open("tokens");
    tab.see("#login", "");
    for fault in tab.finish() {
        assert!(fault.contains("status of 401"), "{fault}");
    }
}
