//! `tombolo export-unshipped` lists the writes that only a removed region holds.

mod data_types;
mod refusals;

use serde_json::{Value, json};
use tombolo_harness::postgres::Server;
use tombolo_settings::Settings;

use super::{remove, short_timeout};
use crate::postgres::use_database;
use crate::state_transfer::{cluster_of_short_logs, write_many};
use crate::strategies::isolate;
use crate::support::{CliRun, Distance, LocalCluster, LocalRegion, eventually, home_at, item};

/// The output of an export that has run to its end.
struct ExportOutput {
    lines: Vec<Value>,
    summary: Value,
}

impl ExportOutput {
    #[track_caller]
    fn of(stopped: &LocalRegion, living: &LocalRegion) -> Self {
        let settings = stopped.settings_file.to_str().unwrap();
        let run = CliRun::at(living, &["export-unshipped", "--config", settings, "-o", "json"]);
        let first = run.errors.lines().next().unwrap_or_default();
        let summary: Value = serde_json::from_str(first).unwrap_or_else(|_| panic!("{run:?}"));
        assert_eq!(run.code, if summary["incomplete"] == 0 { 0 } else { 4 }, "{run:?}");
        let lines = run.out.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        Self { lines, summary }
    }

    /// Returns these members of each line of `table`.
    fn rows(&self, table: &str, members: &[&str]) -> Value {
        let lines = self.lines.iter().filter(|line| line["table"] == table);
        let row = |line: &Value| members.iter().map(|name| line[name].clone()).collect::<Value>();
        lines.map(row).collect()
    }
}

#[track_caller]
fn write(region: &LocalRegion, method: &str, table: &str, key: &str, body: &Value) {
    let reply = region.call(method, &item(table, key), Some(body).filter(|body| !body.is_null()));
    assert!(matches!(reply.status, 200 | 201 | 204), "{reply:?}");
}

fn kill_and_remove_c(cluster: &mut LocalCluster) {
    cluster.at_mut("c").kill();
    eventually("c is removed", || remove(cluster.at("a"), "c").status == 204);
}

/// Repeats a definition while it is pending, because the regions may have a short timeout.
fn define(region: &LocalRegion, table: &str, definition: &Value) {
    let path = format!("/v1/tables/{table}");
    eventually("the table is defined", || {
        matches!(region.call("PUT", &path, Some(definition)).status, 200 | 201)
    });
}

fn define_with_home_c(region: &LocalRegion, table: &str) {
    let strategy = home_at("c", "semi_sync");
    define(region, table, &json!({"type": "counter", "strategy": strategy}));
    eventually("the home serves", || {
        region.call_admin("GET", &format!("/v1/tables/{table}/home")).body["state"] == "serving"
    });
}

fn increment_unconfirmed(home: &LocalRegion, table: &str, by: i64) {
    let path = item(table, "k") + "?timeout_ms=50";
    home.call("PATCH", &path, Some(&json!({"increment": by}))).expect(504);
}

#[test]
fn writes_of_other_regions_are_listed_and_only_unconfirmed_ones_are_void() {
    let mut cluster = LocalCluster::start_with(Distance::None, &short_timeout);
    let [_, b, c] = cluster.all();
    define(c, "notes", &json!({"type": "register"}));
    define_with_home_c(c, "orders");
    cluster.converge();
    isolate(&cluster, "a");
    b.put("notes", "of_b", 1);
    c.increment("orders", "k", 2);
    eventually("c has the changes of b", || {
        // The answer is an error, because a does not confirm the table.
        let late = b.call("PUT", "/v1/tables/late?timeout_ms=200", Some(&json!({"type": "set"})));
        assert_eq!(late.expect(503)["code"], "definition_pending");
        c.value("notes", "of_b") == 1 && c.call("GET", "/v1/tables/late", None).status == 200
    });
    cluster.at_mut("b").kill();
    increment_unconfirmed(cluster.at("c"), "orders", 3);
    cluster.at_mut("c").kill();
    let [a, _, c] = cluster.all();
    let early = ExportOutput::of(c, a);
    let warnings = early.summary["warnings"].to_string();
    assert!(warnings.contains("c is still a member"), "{warnings}");
    assert!(warnings.contains("b did not answer"), "{warnings}");

    eventually("both are removed", || {
        ["b?lost=true", "c?lost=true"].map(|lost| remove(a, lost).status) == [204, 204]
    });
    let export = ExportOutput::of(c, a);
    assert_eq!(export.rows("notes", &["key", "written_in"]), json!([["of_b", "b"]]));
    assert_eq!(
        export.rows("orders", &["value", "void"]),
        json!([[{"increment": 2}, false], [{"increment": 3}, true]])
    );
    let definition = &export.rows("late", &["operation", "value"])[0];
    assert_eq!(definition[0], "define_table");
    assert_eq!(definition[1]["type"], "set");
    assert_eq!(export.summary["void"], 1);
    assert_eq!(export.summary["warnings"], json!([]));
}

#[test]
fn the_cluster_gives_the_amount_of_an_increment_whose_predecessor_is_released() {
    let mut cluster = cluster_of_short_logs(&|_| {});
    let [a, _, c] = cluster.all();
    c.define("notes", "register");
    c.define("hits", "counter");
    for key in ["kept", "deleted"] {
        c.increment("hits", key, 100);
    }
    write_many(c, 1);
    cluster.converge();
    isolate(&cluster, "c");
    write(a, "DELETE", "hits", "deleted", &Value::Null);
    for (key, by) in [("kept", 5), ("deleted", 6), ("kept", -7), ("new", 8)] {
        c.increment("hits", key, by);
    }
    kill_and_remove_c(&mut cluster);

    let export = ExportOutput::of(cluster.at("c"), cluster.at("a"));
    assert_eq!(
        export.rows("hits", &["key", "value"]),
        json!([
            ["kept", {"increment": 5}],
            ["deleted", null],
            ["kept", {"increment": -7}],
            ["new", {"increment": 8}],
        ])
    );
    assert!(export.lines[1]["incomplete"].as_str().unwrap().ends_with("add up to 106"));
    assert_eq!(export.summary["incomplete"], 1);
    assert_eq!(export.summary["changes_not_in_journal"], 0);
}

#[test]
fn items_of_released_changes_come_from_the_state() {
    let mut cluster = cluster_of_short_logs(&|_| {});
    let c = cluster.at("c");
    for (table, data_type) in [("notes", "register"), ("hits", "counter"), ("tags", "set")] {
        c.define(table, data_type);
    }
    define_with_home_c(c, "orders");
    c.put("notes", "shipped", 1);
    c.put("notes", "gone", 1);
    c.increment("hits", "k", 100);
    cluster.converge();
    isolate(&cluster, "c");
    write(c, "DELETE", "notes", "gone", &Value::Null);
    write(c, "PATCH", "tags", "k", &json!({"add": ["early"]}));
    c.increment("hits", "k", 5);
    increment_unconfirmed(c, "orders", 3);
    write_many(c, 1);
    write(c, "PATCH", "tags", "k", &json!({"add": ["late"]}));
    kill_and_remove_c(&mut cluster);

    let export = ExportOutput::of(cluster.at("c"), cluster.at("a"));
    let notes = export.rows("notes", &["key", "operation", "source"]);
    let notes = notes.as_array().unwrap();
    assert_eq!(notes[0], json!(["gone", "delete", "state"]));
    assert_eq!(notes[1], json!(["many-c-000", "put", "state"]));
    assert_eq!(notes[200], json!(["many-c-199", "put", "journal"]));
    assert_eq!(notes.len(), 201);
    assert_eq!(export.rows("hits", &["value", "missing_amount"]), json!([[105, 5]]));
    assert_eq!(
        export.rows("tags", &["source", "value"]),
        json!([["state", ["early", "late"]], ["journal", {"add": ["late"], "remove": []}]])
    );
    assert_eq!(
        export.rows("orders", &["source", "value", "void"]),
        json!([["state", {"increment": 3}, true]])
    );
    let from_state = export.lines.iter().filter(|line| line["source"] == "state").count();
    assert_eq!(export.summary["from_state"], from_state);
    assert_eq!(export.summary["changes_not_in_journal"], from_state);
}

#[test]
fn a_deleted_or_bounded_counter_from_the_state_is_incomplete() {
    let mut cluster = cluster_of_short_logs(&|_| {});
    let [a, _, c] = cluster.all();
    c.define("notes", "register");
    c.define("hits", "counter");
    c.define("stock", "bounded_counter");
    write(c, "PUT", "stock", "k", &json!({"value": 9_000}));
    // Before the first collection, only a total that follows a deletion records its start.
    c.increment("hits", "k", 1);
    write(c, "DELETE", "hits", "k", &Value::Null);
    c.increment("hits", "k", 100);
    cluster.converge();
    isolate(&cluster, "c");
    write(a, "DELETE", "hits", "k", &Value::Null);
    c.increment("hits", "k", 5);
    c.increment("stock", "k", -4);
    write_many(c, 1);
    kill_and_remove_c(&mut cluster);

    let export = ExportOutput::of(cluster.at("c"), cluster.at("a"));
    let members = ["value", "missing_amount", "incomplete"];
    let unknown = "the missing amount is unknown";
    assert_eq!(export.rows("hits", &members), json!([[105, null, unknown]]));
    assert_eq!(
        export.rows("stock", &members),
        json!([[{"floor": 0, "value": 8_996}, null, unknown]])
    );
    assert_eq!(export.summary["incomplete"], 2);
}

#[test]
fn a_region_in_a_database_is_read_up_to_its_last_write_and_stays_unchanged() {
    let server = Server::new().unwrap();
    let put_c_in_database = |settings: &mut Settings| {
        if settings.region.name.as_str() == "c" {
            use_database(settings, &server.url());
        }
    };
    let mut cluster = LocalCluster::start_with(Distance::None, &put_c_in_database);
    let [a, _, c] = cluster.all();
    c.define("notes", "register");
    c.put("notes", "shipped", 0);
    cluster.converge();
    isolate(&cluster, "c");
    let settings = c.settings_file.to_str().unwrap();
    let refused = CliRun::at(a, &["export-unshipped", "--config", settings]).expect(4);
    assert!(refused.errors.contains("still runs"), "{refused:?}");
    c.put("notes", "first", 1);
    c.put("notes", "last", 2);
    kill_and_remove_c(&mut cluster);

    let revisions =
        || server.query("SELECT * FROM tombolo_tombolo_c.spaces ORDER BY space").unwrap();
    let before = revisions();
    let export = ExportOutput::of(cluster.at("c"), cluster.at("a"));
    assert_eq!(export.rows("notes", &["key", "value"]), json!([["first", 1], ["last", 2]]));
    assert_eq!(revisions(), before);
}
