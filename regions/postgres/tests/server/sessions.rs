//! Sessions meet a server's limits, timeouts, warnings and maintenance.

use std::thread;

use tombolo_harness::postgres::Server;
use tombolo_postgres::Postgres;
use tombolo_settings::Settings;
use tombolo_storage::database::{
    Area, Database as _, DatabaseError, DatabaseReader, KeyValue, Selection, WriteSet, contract,
};

use crate::{FENCE, eventually, holder, settings};

const SCHEMA: &str = "tombolo_tombolo_a";
const SESSIONS: &str = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'tombolo'";

/// Returns the settings of a role that owns only its schema.
fn limited_role(server: &Server, connections: u8) -> Settings {
    let create = format!(
        "CREATE ROLE app LOGIN CONNECTION LIMIT {connections}; CREATE SCHEMA {SCHEMA} AUTHORIZATION app; \
         REVOKE CREATE, TEMPORARY ON DATABASE postgres FROM PUBLIC; DROP SCHEMA public"
    );
    server.query(&create).unwrap();
    settings(&server.url().replace("postgres@", "app@"))
}

fn rows(value: u8) -> Vec<KeyValue> {
    vec![(vec![1], vec![value])]
}

/// Replaces the one row of `area` with its new revision.
fn write(database: &Postgres, area: Area, revision: u8) -> Result<(), DatabaseError> {
    let writes =
        WriteSet { cleared: vec![vec![]..vec![9]], removed: vec![], written: rows(revision) };
    database.commit(FENCE, area, revision.into(), &writes)
}

fn read(reader: &dyn DatabaseReader, key: u8) -> Result<Vec<KeyValue>, DatabaseError> {
    Ok(reader.read(Area::State, Selection::Keys(&[vec![key]]), 1)?.entries)
}

#[test]
fn the_contract_holds_for_a_role_with_only_its_schema_and_ten_connections() {
    let server = Server::new().unwrap();
    let database = Postgres::new(&limited_role(&server, 10)).unwrap();
    contract::check(&database, &mut |_, _| {}).unwrap();
    assert!(database.transaction_ids().unwrap().unwrap().used > 0);
    server.query("REVOKE SELECT ON pg_database FROM PUBLIC").unwrap();
    assert_eq!(database.transaction_ids(), Ok(None));
}

#[test]
fn calls_wait_for_a_connection_and_leave_one_to_the_lease() {
    let server = Server::new().unwrap();
    let mut bounded = settings(&server.url());
    bounded.region.name = "b".parse().unwrap();
    bounded.storage.connections_max = 4;
    let refused = limited_role(&server, 4);
    for (settings, cause) in [(&bounded, "raise storage.connections_max"), (&refused, "53300")] {
        let database = holder(settings);
        write(&database, Area::Nodes, 2).unwrap();
        let pins = [database.pin().unwrap(), database.pin().unwrap()];
        let error = database.pin().unwrap_err().to_string();
        assert!(error.contains("all 4 connections") && error.contains(cause), "{error}");
        thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| {
                    for _ in 0..10 {
                        read(&database, 1).unwrap();
                        database.append(FENCE, &rows(1)).unwrap();
                        assert_eq!(database.connections().pinned, pins.len());
                        assert!(database.connections().idle > 0);
                    }
                });
            }
        });
        assert_eq!(server.query(SESSIONS).unwrap(), "4");
        drop((pins, database));
        eventually(|| server.query(SESSIONS).unwrap() == "0");
    }

    server.query("ALTER ROLE app CONNECTION LIMIT 2").unwrap();
    let database = Postgres::new(&refused).unwrap();
    let error = database.transfer(database.lease().unwrap(), 2).unwrap_err().to_string();
    assert!(error.contains("only 2 of the 4 connections"), "{error}");
}

#[test]
fn idle_sessions_make_room_for_another_node() {
    let server = Server::new().unwrap();
    let settings = limited_role(&server, 10);
    let first = holder(&settings);
    drop((0..9).map(|_| first.pin().unwrap()).collect::<Vec<_>>());
    assert_eq!(server.query(SESSIONS).unwrap(), "10");
    let second = Postgres::new(&settings).unwrap();
    thread::scope(|scope| {
        scope.spawn(|| eventually(|| second.lease().is_ok()));
        eventually(|| first.announce(b"a", Some(b"")).is_ok() && first.connections().idle == 4);
    });
    eventually(|| second.announce(b"b", Some(b"")).is_ok() && second.connections().idle == 4);
}

#[test]
fn neither_the_timeouts_of_a_role_nor_other_warnings_fail_a_write() {
    let server = Server::new().unwrap();
    let settings = limited_role(&server, 10);
    let timeouts =
        "FROM pg_settings WHERE name ~ '^(statement|transaction|idle_.*session)_timeout'";
    for name in server.query(&format!("SELECT name {timeouts}")).unwrap().lines() {
        server.query(&format!("ALTER ROLE app SET {name} = '1h'")).unwrap();
    }
    let database = holder(&settings);
    let trigger = format!(
        "SET search_path = {SCHEMA}; CREATE FUNCTION warn() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN \
         RAISE WARNING 'canceling wait for synchronous replication due to user request'; \
         ASSERT NOT EXISTS (SELECT {timeouts} AND setting <> '0'); RETURN NULL; END $$; \
         CREATE TRIGGER warn AFTER INSERT ON journal EXECUTE FUNCTION warn()"
    );
    server.query(&trigger).unwrap();
    assert_eq!(database.append(FENCE, &rows(1)), Ok(()));
}

#[test]
fn all_sessions_leave_a_server_that_has_turned_read_only() {
    let server = Server::new().unwrap();
    let database = holder(&settings(&server.url()));
    let pin = database.pin().unwrap();
    drop([database.pin().unwrap(), database.pin().unwrap()]);
    server.configure("default_transaction_read_only = on").unwrap();
    let is_read_only = |error: DatabaseError| error.to_string().contains("read-only");
    eventually(|| database.lease().is_err_and(is_read_only));
    eventually(|| read(&*pin, 1).is_err_and(is_read_only));
    drop(pin);
    eventually(|| server.query(SESSIONS).unwrap() == "0");
    server.configure("default_transaction_read_only = off").unwrap();
    eventually(|| database.append(FENCE, &rows(1)).is_ok());
    server.query("ALTER DATABASE postgres SET default_transaction_read_only = on").unwrap();
    eventually(|| database.append(FENCE, &rows(1)).is_err_and(is_read_only));
}

#[test]
fn maintenance_waits_for_no_pin_and_deadlocks_with_no_commit() {
    let server = Server::new().unwrap();
    server.query("ALTER ROLE postgres SET lock_timeout = '1min'").unwrap();
    let database = holder(&settings(&server.url()));
    write(&database, Area::State, 1).unwrap();
    let pin = database.pin().unwrap();
    assert_eq!(read(&*pin, 1), Ok(rows(1)));

    // The commit has read `spaces`, and goes on to update it once `REINDEX` waits.
    let stall = format!(
        "SET search_path = {SCHEMA}; CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN \
         WHILE (SELECT bool_and(granted) FROM pg_locks) LOOP PERFORM pg_sleep(0.02); END LOOP; RETURN NULL; END $$; \
         CREATE TRIGGER stall AFTER INSERT ON state EXECUTE FUNCTION stall()"
    );
    server.query(&stall).unwrap();
    thread::scope(|scope| {
        scope.spawn(|| write(&database, Area::State, 2).unwrap());
        let stalled = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
        eventually(|| server.query(stalled).unwrap() == "1");
        server.query(&format!("REINDEX TABLE {SCHEMA}.spaces")).unwrap();
    });
    server.query(&format!("REINDEX SCHEMA {SCHEMA}")).unwrap();
    server
        .query(&format!("VACUUM FULL {SCHEMA}.state, {SCHEMA}.spaces, {SCHEMA}.version"))
        .unwrap();
    thread::scope(|scope| {
        // This lock outlasts the sessions' `lock_timeout`.
        let lock = scope
            .spawn(|| server.query(&format!("LOCK {SCHEMA}.state; SELECT pg_sleep(1.5)")).unwrap());
        eventually(|| {
            assert_eq!([read(&*pin, 1), read(&*pin, 2)], [Ok(rows(1)), Ok(vec![])]);
            lock.is_finished()
        });
    });

    server
        .query(&format!("ALTER TABLE {SCHEMA}.state ALTER value TYPE bytea USING value || ''"))
        .unwrap();
    assert!(read(&*pin, 1).unwrap_err().to_string().contains("was rewritten"));
    assert_eq!(read(&database, 1), Ok(rows(2)));
}
