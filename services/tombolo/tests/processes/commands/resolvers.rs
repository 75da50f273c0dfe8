//! Tests `tombolo resolvers`, and the commands on tables that have a function.

use serde_json::{Value, json};

use crate::support::{CliRun, LocalCluster, LocalRegion};

const LARGEST: &str =
    "function resolve(writes) {\n\treturn {n: Math.max(...writes.map(w => w.value.n))};\n}";
const THROWING: &str = "function resolve(writes) { throw new Error('no rule') }";

/// Runs a command whose words have no spaces, with `input` on standard input.
fn run(region: &LocalRegion, line: &str, input: &str) -> CliRun {
    CliRun::with_input(region, &line.split(' ').collect::<Vec<_>>(), input)
}

/// A cluster whose table `t` has the siblings `{"n":1}` and `{"n":2}` under each of `keys`.
fn contested(keys: &[String]) -> LocalCluster {
    let cluster = LocalCluster::start();
    run(cluster.at("a"), "tables define t --type register --resolver siblings", "").expect(0);
    cluster.converge();
    cluster.control_links_of("c", "pause");
    for (region, n) in [("a", 1), ("c", 2)] {
        let items = keys.iter().map(|key| json!({"key": key, "value": {"n": n}}).to_string());
        run(cluster.at(region), "put t --from -", &items.collect::<String>()).expect(0);
    }
    cluster.control_links_of("c", "resume");
    cluster.converge();
    cluster
}

#[test]
fn an_installation_shows_its_differences_and_stops_at_a_failure() {
    let cluster = contested(&["k".to_owned()]);
    let a = cluster.at("a");
    let list = || run(a, "resolvers", "").expect(0).out;
    let wrong =
        run(a, "resolvers install f -", "function resolve(writes) {\n  return (;\n}").expect(4);
    assert!(
        wrong.errors.contains("Line 2") && wrong.errors.ends_with("(bad_resolver)\n"),
        "{wrong:?}"
    );
    let preview = run(a, "resolvers install f - --table t --dry-run", LARGEST).expect(0).out;
    assert!(
        preview.ends_with("  {\"n\":2}\nt: 1 contested, 1 would change, 0 would fail\n"),
        "{preview}"
    );
    assert_eq!(list(), "FUNCTION  VERSION  TABLES\n");

    let installed = run(a, "resolvers install f - --table t", LARGEST).expect(0).out;
    assert_eq!(installed, preview + "f installed, version 1, used by t\n");
    assert_eq!(a.value("t", "k"), json!({"n": 2}));
    assert_eq!(run(a, "resolvers show f", "").expect(0).out, LARGEST);
    assert!(run(a, "tables show t", "").expect(0).out.contains("  custom    f  "));

    let refused = run(a, "resolvers install f -", THROWING).expect(4);
    assert!(refused.out.contains("no rule") && refused.errors.contains("--force"), "{refused:?}");
    assert_eq!(list(), "FUNCTION  VERSION  TABLES\nf         1        t\n");
    let differences = "KEY  PATH  NOW  WOULD BE\nk    /n    2    1\nt: 1 contested, 1 would change, 0 would fail\n";
    let installed = run(a, "resolvers install f -", &LARGEST.replace("max", "min")).expect(0).out;
    assert_eq!(installed, format!("{differences}f installed, version 2, used by t\n"));

    let ending = "(resolver_in_use)\nhelp: Drop the table, or give it another function.\n";
    assert!(run(a, "resolvers delete f", "").expect(4).errors.ends_with(ending));
    run(a, "resolvers install g -", LARGEST).expect(0);
    run(a, "tables alter t --function g", "").expect(0);
    assert_eq!(run(a, "resolvers delete f", "").expect(0).out, "f deleted\n");
    run(a, "resolvers show f", "").expect(3);
}

#[test]
fn a_rehearsal_reads_every_page() {
    let keys: Vec<_> = (0..120).map(|nth| format!("a&{nth:03}")).collect();
    let cluster = contested(&keys);
    let rehearsed = run(cluster.at("b"), "resolvers rehearse t - -o json", THROWING).expect(4);
    let items =
        rehearsed.lines().into_iter().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let found: Vec<_> = items.map(|item| (item["table"].clone(), item["key"].clone())).collect();
    assert_eq!(found, keys.iter().map(|key| (json!("t"), json!(key))).collect::<Vec<_>>());
    assert!(rehearsed.errors.contains("fails for 120 of"), "{rehearsed:?}");
}

#[test]
fn unresolved_items_are_exported_and_loaded_as_siblings() {
    let cluster = contested(&["k".to_owned()]);
    let a = cluster.at("a");
    run(a, "resolvers install f - --table t --force", THROWING).expect(0);
    run(a, "tables define copy --type register --function f", "").expect(0);
    let exported = run(a, "export t", "").expect(0).out;
    assert!(exported.contains("siblings"), "{exported}");
    run(a, "put copy --from -", &exported).expect(0);
    run(a, "resolvers install f -", LARGEST).expect(0);
    let resolved = "{\"key\":\"k\",\"value\":{\"n\":2}}\n";
    assert_eq!(run(a, "export t", "").expect(0).out, resolved);
    assert_eq!(run(a, "export copy", "").expect(0).out, resolved);
    let copied = run(a, "resolvers rehearse copy -", LARGEST).expect(0).out;
    assert_eq!(copied, "copy: 1 contested, 0 would change, 0 would fail\n");
}
