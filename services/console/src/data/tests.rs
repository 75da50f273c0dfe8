//! The pages and forms against a scripted region.

use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, ready};
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::url::with_query;
use crate::{
    AdminCall, AdminReply, Backend, Console, ConsoleAccess, ConsoleRequest, ResponseContent,
};

const KEY: &str = "a/b\r\n<i>&+%";
const ENCODED_KEY: &str = "a%2Fb%0D%0A%3Ci%3E%26%2B%25";

#[derive(Default)]
struct Region {
    writes: Mutex<Vec<AdminCall>>,
}

pub(super) fn conflict(id: &str, key: &str) -> Value {
    json!({
        "id": id, "table": "t", "key": key, "path": "", "state": "open",
        "resolver": "last_write_wins", "reason": "concurrent",
        "kept": {"value": 7, "region": "a", "written_at": ""},
        "lost": {"value": null, "region": "b", "written_at": ""},
    })
}

impl Backend for Region {
    fn call(&self, call: AdminCall) -> LocalBoxFuture<'static, Result<AdminReply, String>> {
        assert_eq!(call.peer, None, "a page waits for a peer");
        let table = json!({
            "name": "t", "type": "register", "resolver": "last_write_wins", "epoch": 2,
            "consistency": "strong", "regions": ["a", "b"], "id": "", "fields": {},
            "strategy": {"mode": "leader_follower", "home": "b", "acks": "sync"},
        });
        let problem = |status, code| {
            (status, json!({"status": status, "code": code, "title": "", "detail": code}))
        };
        let conflicts = [conflict("1", KEY), conflict("2", KEY)];
        let (status, body) = match call.target.split('?').next().unwrap() {
            "/v1/tables/t" => (200, table),
            "/v1/tables" => (200, json!({"tables": [table]})),
            "/v1/tables/t/item" => (200, json!({"key": KEY, "value": 1, "version": "v2"})),
            "/v1/tables/t/items" => (200, json!({"items": [], "next": "on"})),
            "/v1/tables/t/item/history" => {
                (200, json!({"key": "k", "version": "v1", "writes": [], "conflicts": conflicts}))
            }
            "/v1/tables/t/home" => (
                200,
                json!({
                    "table": "t", "home": "a", "epoch": 3, "state": "", "deposed": [], "stranded": [],
                    "dry_run": false, "stranded_complete": true,
                }),
            ),
            "/v1/conflicts/stale/dismiss" => problem(412, "version_mismatch"),
            "/v1/conflicts/away/dismiss" => problem(503, "home_unavailable"),
            _ => (200, json!({"tables": [], "counting": false, "links": []})),
        };
        if call.method != "GET" {
            self.writes.lock().push(call);
        }
        let etag = Some("\"v2\"".to_owned());
        ready(Ok(AdminReply {
            status,
            etag,
            warnings: Vec::new(),
            body: body.to_string().into_bytes(),
        }))
        .boxed_local()
    }
}

/// The status, the page, and the calls other than reads. A request with fields is a POST.
fn request(target: &str, fields: &[(&str, &str)]) -> (u16, String, Vec<AdminCall>) {
    let (path, query) = target.split_once('?').unwrap();
    let form = with_query("", fields).strip_prefix('?').map(|form| form.as_bytes().to_vec());
    let request = ConsoleRequest {
        path: format!("/console/{path}"),
        query: query.into(),
        host: "h".into(),
        form,
        is_tls: false,
        principal: None,
        cluster_principal: None,
    };
    let region = Arc::new(Region::default());
    let console = Console::new("a".into(), ConsoleAccess::ReadWrite);
    let response = console.respond(region.clone(), request).now_or_never().unwrap();
    let ResponseContent::Full(page) = response.body else { panic!("a page is no stream") };
    let writes = region.writes.lock().clone();
    (response.status, String::from_utf8(page).unwrap(), writes)
}

fn select(target: &str, ids: &[&str], version: &str) -> (u16, String, Vec<AdminCall>) {
    let token = |id| format!("id={id}&table=t&key={ENCODED_KEY}&version={version}");
    let tokens: Vec<_> = ids.iter().map(token).collect();
    request(target, &tokens.iter().map(|token| ("conflict", token.as_str())).collect::<Vec<_>>())
}

#[test]
fn an_edit_carries_its_key_its_digits_and_the_shown_version() {
    let target = format!("items/item?table=t&key={ENCODED_KEY}");
    for (version, name, condition) in [("v1", "if-match", "\"v1\""), ("", "if-none-match", "*")] {
        let (status, _, writes) =
            request(&target, &[("value", "[\r\n 1.10]"), ("version", version)]);
        let call = AdminCall::new("PUT", format!("/v1/tables/t/item?key={ENCODED_KEY}"));
        assert_eq!(
            (status, writes),
            (303, vec![call.body("application/json", "[1.10]").header(name, condition)])
        );
    }
}

#[test]
fn an_empty_page_that_is_not_the_last_leads_on() {
    let (_, page, _) = request("items?table=t", &[]);
    assert!(page.contains("cursor=on") && !page.contains("No items"), "{page}");
}

#[test]
fn a_review_writes_nothing_and_restores_one_write_of_an_item() {
    let (_, page, writes) = select("conflicts/review?action=restore", &["1", "2", "3"], "");
    assert_eq!(writes, []);
    assert_eq!(page.matches("version=v1").count(), 1);
    assert!(
        page.contains("Only one value can be restored")
            && page.contains("no longer has this conflict")
    );
    assert!(page.contains(ENCODED_KEY) && !page.contains("<i>"));
}

#[test]
fn a_batch_builds_on_its_own_writes_and_reports_each_failure() {
    let (_, page, writes) =
        select("conflicts/settle?action=dismiss", &["1", "stale", "2", "away", "3"], "v1");
    let versions: Vec<_> = writes.iter().map(|call| call.headers[0].1.trim_matches('"')).collect();
    assert_eq!(versions, ["v1", "v2", "v2", "v2"]);
    for words in [
        "2 conflicts dismissed",
        "changed after this page was loaded",
        "home_unavailable",
        "Not tried",
    ] {
        assert!(page.contains(words), "{words}");
    }
}

#[test]
fn a_selection_that_is_unreviewed_or_longer_than_a_page_settles_nothing() {
    assert_eq!(select("conflicts/settle?action=dismiss", &["1"], "").2, []);
    let (status, _, writes) = select("conflicts/settle?action=dismiss", &["1"; 51], "v1");
    assert_eq!((status, writes), (400, vec![]));
}

#[test]
fn a_failover_and_a_drop_need_the_typed_name() {
    for (target, word, expected) in [
        ("failover?table=t&to=a&epoch=2", "x", (400, 0)),
        ("failover?table=t&to=a&epoch=1", "t", (400, 0)),
        ("failover?table=t&to=a&epoch=2", "t", (303, 1)),
        ("tables/drop?table=t&version=v2", "", (400, 0)),
        ("tables/drop?table=t&version=v2", "t", (303, 1)),
    ] {
        let (status, _, writes) = request(target, &[("confirm", word)]);
        assert_eq!((status, writes.len()), expected, "{target} {word}");
    }
}

#[test]
fn the_preview_of_a_failover_is_a_dry_run() {
    let (_, _, writes) = request("failover/stranded?table=t&to=a&kind=forced", &[]);
    let body = json!({"region": "a", "kind": "unplanned", "force": true, "dry_run": true});
    assert_eq!(writes, [AdminCall::new("POST", "/v1/tables/t/home").json(&body)]);
}
