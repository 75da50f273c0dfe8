//! A walk over all that the console offers to a grant, checked against the contract's rules.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::json;
use tombolo_replication::access::Scope::{Administer, Monitor, Operate, Read, Write};
use tombolo_replication::access::{Grant, Scope};

use super::{Mock, OWN, REGIONS, SINCE, assert_has, grant, header, run, text};

/// A cluster with an item, a conflict and alarms, so that pages have all their links.
pub(super) fn cluster(grant: &Grant) -> Arc<Mock> {
    let mock = Mock::healthy();
    let item =
        json!({"key": "k", "value": 1, "version": "v", "written_at": SINCE, "written_in": OWN});
    let side = json!({"value": 1, "region": OWN, "written_at": SINCE});
    let conflict = json!({
        "id": "1", "table": "users", "key": "k", "path": "", "state": "open",
        "resolver": "last_write_wins", "reason": "concurrent", "kept": side, "lost": side,
    });
    let home = json!({
        "table": "t", "home": OWN, "epoch": 1, "state": "", "deposed": [], "stranded": [],
        "dry_run": false, "stranded_complete": true,
    });
    let function = json!({"name": "f", "version": 1, "source": "", "tables": []});
    let mut resources = json!({
        "conflicts": {"conflicts": [conflict]},
        "verifications": {"running": false, "verifications": []},
        "digests": {"version_vector": {}, "digest": "", "items": 0, "exceptions": []},
        "changes": {"changes": [], "next": "p"},
        "audit": {"entries": [], "unreachable": []},
        "tables/accounts/home": home,
        "resolvers": {"resolvers": [function]},
        "resolvers/f": function,
    });
    for table in ["accounts", "users"] {
        resources[format!("tables/{table}/items")] = json!({"items": [item]});
        resources[format!("tables/{table}/item")] = item.clone();
        resources[format!("tables/{table}/item/history")] =
            json!({"key": "k", "version": "v", "writes": [], "conflicts": [conflict]});
    }
    let index = json!({"name": "i", "fields": ["/a"], "state": "ready"});
    resources["tables/users/indexes"] = json!({"indexes": [index]});
    mock.edit(OWN, "tables/users", |it| it["indexes"] = json!({"i": index}));
    mock.edit(OWN, "tables", |it| it["tables"][1]["indexes"] = json!({"i": index}));
    for (name, body) in resources.as_object().unwrap() {
        for region in REGIONS {
            mock.edit(region, name, |it| *it = body.clone());
        }
    }
    mock.edit(OWN, "region", |it| {
        it["deficits"] =
            json!({"count": 1, "items": [{"table": "users", "key": "k", "amount": 1}]});
        it["resolver_failures"] =
            json!([{"table": "accounts", "count": 1, "function": "f", "version": 1, "key": "k", "error": ""}]);
    });
    mock.set_link(OWN, "eu-west", "paused", "paused here");
    mock.set_link(OWN, "ap-southeast", "down", "silence");
    mock.edit(OWN, "members", |it| it["agreement"]["silent"] = json!(["ap-southeast"]));
    mock.sign_in("ada", grant.clone());
    mock
}

fn allows_call(grant: &Grant, method: &str, target: &str) -> bool {
    let has = |scope| grant.scopes.allows(scope);
    let path: Vec<_> = target.split('?').next().unwrap().split('/').skip(2).collect();
    match (method, &path[..]) {
        ("GET", ["tables" | "spaces"] | ["tables", _] | ["tables", _, "indexes"]) => true,
        ("GET", ["region" | "links" | "members" | "verifications"] | ["tables", _, "home"]) => {
            has(Monitor) || has(Operate)
        }
        ("GET", ["conflicts" | "changes"] | ["tables", ..]) => has(Read),
        ("GET", ["settings" | "counts" | "series" | "digests" | "capacity"]) => has(Monitor),
        ("GET", ["events"]) => grant.allows(Monitor, "", ""),
        ("POST", ["tables", _, "home"]) => has(Operate),
        _ => grant.allows(Administer, "", ""),
    }
}

/// Returns true if `grant` covers the action behind a form, or behind a link to a form.
fn allows_action(grant: &Grant, link: &str) -> bool {
    let has = |scope| grant.scopes.allows(scope);
    match link.split_once('/') {
        Some(("links", _) | ("convergence", "verify")) => has(Operate),
        Some(("members", "promote")) => grant.allows(Operate, "", ""),
        Some(("members" | "resolvers" | "tokens", _)) => grant.allows(Administer, "", ""),
        Some(("tables", _)) => has(Administer) && grant.key_prefix.is_empty(),
        Some(("items", rest))
            if ["new", "delete", "transaction"].iter().any(|it| rest.starts_with(it)) =>
        {
            has(Write)
        }
        Some(("conflicts", _)) => has(Read) && has(Write),
        _ => true,
    }
}

fn values(html: &str, attribute: &str) -> Vec<String> {
    let values = html.split(attribute).skip(1).map(|rest| rest.split('"').next().unwrap());
    values.map(|value| value.replace("&#38;", "&").replace("&amp;", "&")).collect()
}

/// Follows every link and fragment, checks each offer and call, and returns the tabs of all entries.
async fn walk(grant: &Grant) -> String {
    let mock = cluster(grant);
    let mut seen = BTreeSet::new();
    let mut queue = vec!["tables".to_owned()];
    while let Some(link) = queue.pop() {
        if link.starts_with(['.', '#']) || link.starts_with("assets/") || !seen.insert(link.clone())
        {
            continue;
        }
        assert!(allows_action(grant, &link), "{grant:?} is offered {link}");
        let response = mock.request(&format!("/console/{link}"), None).await;
        assert_eq!(response.status, 200, "{link}");
        let html = text(response);
        for form in html.split("<form").skip(1).map(|it| it.split("</form>").next().unwrap()) {
            let has_button = form.split("<button").skip(1).any(|it| !it.starts_with(" type"));
            let action = &values(form, " action=\"")[0];
            assert!(!has_button || allows_action(grant, action), "{grant:?} is offered {action}");
        }
        assert!(!html.contains("id=\"edit\"") || grant.scopes.allows(Write), "{link}");
        assert!(!html.contains("data-chart") || grant.scopes.allows(Monitor), "{link}");
        queue.extend([values(&html, " href=\""), values(&html, " hx-get=\"")].concat());
        // This fragment needs the fields of its form.
        queue.retain(|link| link != "members/command?form=remove");
    }
    for call in mock.calls.lock().iter() {
        assert!(allows_call(grant, call.method, &call.target), "{grant:?} calls {}", call.target);
    }
    let mut tabs = Vec::new();
    for entry in links_of(&mock.page("/console/tables").await, "nav") {
        let own = links_of(&mock.page(&format!("/console/{entry}")).await, "tabs");
        tabs.extend(if own.is_empty() { vec![entry] } else { own });
    }
    tabs.join(" ")
}

/// The links of the navigation with this `id`.
pub(super) fn links_of(page: &str, id: &str) -> Vec<String> {
    let rest = page.split(&format!("<nav id=\"{id}\"")).nth(1).unwrap_or_default();
    values(rest.split("</nav>").next().unwrap(), "<a href=\"")
}

#[test]
fn each_scope_is_offered_only_what_it_may_do() {
    const CLUSTER: &str = "overview tables items changes conflicts members links storage \
                           convergence spaces settings event-log latency";
    run(async {
        for scope in Scope::ALL {
            let expected = match scope {
                Read => "tables items changes conflicts",
                Write => "tables items",
                Monitor => &CLUSTER.replace(" items changes conflicts", ""),
                Operate => "tables members links convergence spaces",
                Administer => &(CLUSTER.replace("changes", "changes resolvers") + " audit tokens"),
            };
            assert_eq!(walk(&grant(&[scope])).await, expected);
        }
        assert_eq!(
            walk(&Grant { key_prefix: "k".into(), ..Grant::ALL }).await,
            CLUSTER.replace(" event-log", "")
        );
    });
}

#[test]
fn a_write_without_the_read_scope_returns_to_the_table() {
    run(async {
        let mock = cluster(&grant(&[Write]));
        let response = mock.request("/console/items/new?table=users", Some("key=k&value=1")).await;
        assert_eq!(header(&response, "location"), "./../items?table=users&notice=1");
    });
}

#[test]
fn a_preview_without_the_read_scope_claims_no_count_of_stranded_writes() {
    run(async {
        let target = "/console/failover/stranded?table=accounts&to=eu-west&kind=unplanned";
        let page = cluster(&grant(&[Operate])).page(target).await;
        assert_has(&page, &["Writes may be left in the old home", "your token may not read"]);
        assert!(!page.contains("0 writes"));
    });
}
