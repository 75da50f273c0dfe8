//! Nodes meet emptied and half-restored schemas, and roles have few rights.

use std::fs;
use std::sync::Arc;

use tempfile::TempDir;
use tombolo_harness::postgres::Server;
use tombolo_postgres::{Founded, NodeDatabase, Postgres};
use tombolo_settings::Settings;
use tombolo_storage::database::{
    Area, Database as _, DatabaseError, Selection, WriteSet, contract,
};
use tombolo_storage::disk::RealDisk;

use super::{FENCE, settings};

const SCHEMA: &str = "tombolo_tombolo_a";
const TABLES: [&str; 7] = ["version", "spaces", "locks", "nodes", "journal", "records", "state"];

fn node(settings: &Settings, directory: &TempDir) -> NodeDatabase {
    NodeDatabase::new(settings, Arc::new(RealDisk::open(directory.path()).unwrap())).unwrap()
}

/// Takes the lease of a new region, and gives each area a row.
fn fill(node: &NodeDatabase) {
    node.transfer(node.lease().unwrap(), FENCE.holder).unwrap();
    let row = WriteSet { written: vec![(vec![9], vec![9])], ..WriteSet::default() };
    for area in Area::ALL {
        node.commit(FENCE, area, 1, &row).unwrap();
    }
}

#[track_caller]
fn assert_waits(node: &NodeDatabase, cause: &str) {
    for result in [node.announce(b"node", Some(b"up")), node.lease().map(drop)] {
        let Err(DatabaseError::Unavailable(text)) = result else { panic!("{result:?}") };
        for part in [cause, "pg_restore", "tombolo storage-init"] {
            assert!(text.contains(part), "{text}");
        }
    }
    assert_eq!(node.append(FENCE, &[(vec![10], vec![])]), Err(DatabaseError::Fenced));
}

fn query(server: &Server, sql: &str) -> String {
    server.query(&format!("SET search_path = {SCHEMA}; {sql}")).unwrap()
}

#[test]
fn nodes_wait_for_every_part_of_a_restore() {
    let server = Server::new().unwrap();
    let url = server.url();
    let settings = settings(&url);
    let [used, new] = [(); 2].map(|()| TempDir::new().unwrap());
    let running = node(&settings, &used);
    fill(&running);
    server.run_program("pg_dump", &["-Fc", "-f", "dump", &url]).unwrap();
    let restore = |option| server.run_program("pg_restore", &[option, "-d", &url, "dump"]).unwrap();

    // A pin delays no operator, and does not outlive the data.
    let pin = running.pin().unwrap();
    let read_pinned = || pin.read(Area::State, Selection::Keys(&[]), 1);
    read_pinned().unwrap();
    query(&server, &format!("SET lock_timeout = '20s'; DROP SCHEMA {SCHEMA} CASCADE"));
    read_pinned().unwrap_err();
    assert_waits(&running, "is missing");
    let newcomer = node(&settings, &new);
    for section in ["--section=pre-data", "--section=data"] {
        restore(section);
        assert_waits(&running, "lacks the primary key");
        assert_waits(&newcomer, "as during a restore");
    }
    restore("--section=post-data");
    assert_eq!(running.lease().unwrap(), newcomer.lease().unwrap());

    query(&server, &format!("TRUNCATE {}", TABLES.join(", ")));
    assert_waits(&running, "has only empty tables");
    assert!(Postgres::open(&settings).unwrap().is_none());
    restore("--data-only");

    // The node misses the start of each restore, and any table may come last.
    for table in TABLES {
        running.commit(FENCE, Area::Nodes, 2, &WriteSet::default()).unwrap();
        assert_eq!(running.lease().unwrap().revision, 2);
        query(
            &server,
            &format!(
                "UPDATE spaces SET revision = 1; CREATE TABLE kept AS TABLE {table}; TRUNCATE {table}"
            ),
        );
        let cause = format!("lacks the rows of {table}");
        assert_waits(&running, &cause);
        assert!(Postgres::found(&settings).unwrap_err().to_string().contains(&cause));
        query(&server, &format!("INSERT INTO {table} TABLE kept; DROP TABLE kept"));
    }
    assert_eq!(query(&server, "SELECT count(*) FROM nodes WHERE key = 'node'"), "0");

    drop(running);
    query(
        &server,
        r"INSERT INTO records VALUES ('restoring'::bytea || '\x000000000000000000', '')",
    );
    assert_waits(&node(&settings, &used), "has an unfinished `tombolo restore`");
}

#[test]
fn only_an_operator_lets_a_used_node_begin_empty_and_only_once() {
    let server = Server::new().unwrap();
    let own = settings(&server.url());
    let [used, upgraded, new] = [(); 3].map(|()| TempDir::new().unwrap());
    let empty = || query(&server, &format!("DROP SCHEMA {SCHEMA} CASCADE"));
    fill(&node(&own, &used));
    // The golden form of the row, and of the file that repeats its time.
    let row = query(&server, r"SELECT encode(value, 'hex') FROM nodes WHERE key = '\x0001'");
    let at_ms = i64::from_str_radix(row.strip_suffix("00").unwrap(), 16).unwrap();
    let file = fs::read_to_string(used.path().join("known-region")).unwrap();
    assert_eq!(file, format!("founded_at_ms = {at_ms}\n"));
    empty();
    assert_waits(&node(&settings(&format!("{}_gone", server.url())), &used), "database is gone");

    fs::write(upgraded.path().join("lease"), "revision = 7\n").unwrap();
    fs::write(new.path().join("lease"), "revision = 0\n").unwrap();
    let restarted = [&used, &upgraded].map(|directory| node(&own, directory));
    let assert_all_wait = |cause| {
        for node in &restarted {
            assert_waits(node, cause);
        }
    };
    NodeDatabase::check(&own, new.path()).unwrap();
    assert!(NodeDatabase::check(&own, used.path()).unwrap_err().to_string().contains("had data"));
    assert!(Postgres::open(&own).unwrap().is_none());
    assert_all_wait("is missing");
    Postgres::open_or_create(&own).unwrap();
    assert_all_wait("holds no region");
    fill(&node(&own, &new));
    assert_all_wait("another node has founded");

    empty();
    assert_eq!(Postgres::found(&own), Ok(Founded::Empty));
    for node in &restarted {
        assert_eq!(node.lease().unwrap().revision, 0);
    }
    empty();
    assert_all_wait("is missing");
}

#[test]
fn a_role_needs_rights_only_in_its_schema() {
    let server = Server::new().unwrap();
    query(
        &server,
        r#"CREATE ROLE "App" LOGIN; CREATE ROLE rows LOGIN; REVOKE TEMP ON DATABASE postgres FROM PUBLIC;
        REVOKE ALL ON SCHEMA public FROM PUBLIC"#,
    );
    let [app, rows] =
        ["App@", "rows@"].map(|role| settings(&server.url().replace("postgres@", role)));
    let follow_advice = |statement: String| {
        let directory = TempDir::new().unwrap();
        let node = node(&app, &directory);
        let Err(DatabaseError::Refused(text)) = node.lease() else { panic!("it was not refused") };
        assert!(text.ends_with(&statement), "{text}");
        assert!(
            NodeDatabase::check(&app, directory.path()).unwrap_err().to_string().ends_with(&text)
        );
        query(&server, &statement);
        fill(&node);
    };
    follow_advice(format!(r#"CREATE SCHEMA "{SCHEMA}" AUTHORIZATION "App""#));
    query(&server, &format!("DROP SCHEMA {SCHEMA} CASCADE; CREATE SCHEMA {SCHEMA}"));
    follow_advice(format!(r#"GRANT USAGE, CREATE ON SCHEMA "{SCHEMA}" TO "App""#));

    let scratch = |settings: &Settings| {
        let mut settings = settings.clone();
        settings.cluster.id = "storage-check".parse().unwrap();
        Postgres::scratch(&settings).unwrap()
    };
    let everything = format!("SELECT count(*) FROM pg_class; TABLE {}", TABLES.join("; TABLE "));
    let before = query(&server, &everything);
    let checked = scratch(&app);
    contract::check(&checked, &mut |_, _| {}).unwrap();
    checked.remove().unwrap();
    assert_eq!(query(&server, &everything), before);

    query(
        &server,
        &format!(
            "TRUNCATE {}; GRANT USAGE ON SCHEMA {SCHEMA} TO rows;
        GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA {SCHEMA} TO rows",
            TABLES.join(", ")
        ),
    );
    assert_eq!(Postgres::found(&rows), Ok(Founded::Empty));
    let directory = TempDir::new().unwrap();
    fill(&node(&rows, &directory));
    query(&server, "REVOKE ALL ON version FROM rows");
    assert!(matches!(node(&rows, &directory).lease(), Err(DatabaseError::Unavailable(_))));
    let refusal = scratch(&rows).lease().unwrap_err().to_string();
    assert!(refusal.contains("CREATE SCHEMA tombolo_check AUTHORIZATION rows"), "{refusal}");
}

#[test]
fn an_erasure_spares_a_new_holder_and_no_late_node_undoes_it() {
    let server = Server::new().unwrap();
    let settings = settings(&server.url());
    let directory = TempDir::new().unwrap();
    let late = node(&settings, &directory);
    late.lease().unwrap();
    let eraser = Postgres::open(&settings).unwrap().unwrap();
    let idle = eraser.idle_lease().unwrap().unwrap();
    fill(&late);
    assert_eq!(eraser.erase(idle), Err(DatabaseError::Fenced));
    eraser.erase(late.lease().unwrap()).unwrap();
    assert_waits(&late, "is missing");
    assert!(Postgres::open(&settings).unwrap().is_none());
}
