//! A region decides on another console's action by the viewer's grant and by its own settings.

use serde_json::json;

use super::{client, issue, start};
use crate::support::{Distance, eventually};

#[test]
fn the_target_of_a_relayed_action_checks_and_audits_it() {
    let cluster = start(Distance::None, &|settings| {
        settings.admin.console_read_only = settings.region.name.as_str() == "c";
    });
    let [a, b, c] = cluster.all();
    let monitor = issue(a, &json!({"name": "mona", "scopes": ["monitor"]}));
    let operator = issue(a, &json!({"name": "olga", "scopes": ["operate"]}));
    let resume = |token: &str, at: &str| {
        let path = format!("/console/links/resume?at={at}&peer=a");
        client(a.admin, token).call("POST", &path, None).unwrap()
    };
    b.control_link("a", "pause");
    a.wait_link("b", "paused");
    for (token, target, status, text, who, outcome) in [
        (&monitor, b, 403, "operate", "mona", "forbidden"),
        (&operator, c, 403, "admin.console_read_only", "olga", "forbidden"),
        (&operator, b, 303, "", "olga", "ok"),
    ] {
        assert_eq!(b.link("a")["reason"], "paused here");
        let reply = resume(token, &target.name);
        assert!(reply.status == status && reply.text().contains(text), "{}", reply.text());
        eventually("the target has audited it", || {
            let log = target.call_admin("GET", &format!("/v1/audit?region={}", target.name));
            let entry = ["who", "target", "outcome"].map(|it| &log.body["entries"][0][it]);
            entry == [who, "/v1/links/a/resume console=a", outcome]
        });
    }
    cluster.wait_connected();

    b.control_link("a", "pause");
    b.control_link("c", "pause");
    eventually("both know", || [a, c].iter().all(|it| it.link("b")["state"] == "paused"));
    let page = resume(&operator, "b").text();
    assert!(page.contains("Nothing was changed in b: the region cannot be reached"), "{page}");
}
