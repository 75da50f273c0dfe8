//! The engine runs against real servers.
#![cfg(test)]

mod founding;
mod sessions;
mod spaces;

use std::time::{Duration, Instant};
use std::{fs, thread};

use tombolo_harness::postgres::Server;
use tombolo_postgres::Postgres;
use tombolo_settings::Settings;
use tombolo_storage::database::{
    Area, Database as _, DatabaseError, DatabaseReader as _, Fence, Selection, StoredLease,
    WriteSet, contract,
};
use tombolo_tls::{Authority, Validity};

const FENCE: Fence<'_> = Fence { holder: 1, journal_key: &[] };

fn settings(url: &str) -> Settings {
    let mut settings = Settings::for_region("a".parse().unwrap(), "");
    settings.storage.url = Some(url.parse().unwrap());
    settings.storage.single_copy = true;
    settings.storage.lease = Duration::from_mins(1);
    settings
}

/// Connects, and takes the lease.
fn holder(settings: &Settings) -> Postgres {
    let database = Postgres::new(settings).unwrap();
    database.transfer(StoredLease::default(), FENCE.holder).unwrap();
    database
}

fn connect(settings: &Settings) -> Result<StoredLease, DatabaseError> {
    Postgres::new(settings)?.lease()
}

#[track_caller]
fn assert_refused(settings: &Settings, cause: &str) {
    let result = connect(settings);
    assert!(
        matches!(&result, Err(DatabaseError::Refused(text)) if text.contains(cause)),
        "{result:?}"
    );
}

#[track_caller]
fn eventually(holds: impl Fn() -> bool) {
    let began = Instant::now();
    while !holds() {
        assert!(began.elapsed() < Duration::from_mins(1));
        thread::park_timeout(Duration::from_millis(20));
    }
}

#[tokio::test]
async fn the_contract_holds_within_a_runtime_and_scans_only_indexes() {
    let server = Server::new().unwrap();
    let database = Postgres::new(&settings(&server.url())).unwrap();
    database.lease().unwrap();
    server.query("VACUUM ANALYZE").unwrap();
    contract::check(&database, &mut |_, _| {}).unwrap();
    drop(database);
    let sessions = "SELECT pid FROM pg_stat_activity WHERE application_name = 'tombolo'";
    eventually(|| server.query(sessions).unwrap().is_empty());
    let scans = "SELECT sum(seq_tup_read), sum(idx_scan) > 0 FROM pg_stat_user_tables WHERE relname IN ('journal', 'state')";
    assert_eq!(server.query(scans).unwrap(), "0|t");
}

#[test]
fn racing_nodes_create_one_schema_for_each_region_and_refuse_a_newer_one() {
    let server = Server::new().unwrap();
    let own = settings(&server.url());
    thread::scope(|scope| {
        for _ in 0..6 {
            scope.spawn(|| connect(&own).unwrap());
        }
    });
    // These names have the greatest length, and differ only in their last characters.
    for (cluster, region) in [("1", "1"), ("1", "2"), ("2", "1")] {
        let mut other = own.clone();
        other.cluster.id = format!("{cluster:c>64}").parse().unwrap();
        other.region.name = format!("{region:r>24}").parse().unwrap();
        holder(&other);
    }
    assert_eq!(connect(&own), Ok(StoredLease::default()));
    server.query("UPDATE tombolo_tombolo_a.version SET version = 2").unwrap();
    assert_refused(&own, "has version 2");
}

#[test]
fn a_write_succeeds_only_with_a_standby() {
    let primary = Server::new().unwrap();
    primary.configure("synchronous_commit = off").unwrap();
    let mut settings = settings(&primary.url());
    settings.storage.single_copy = false;
    assert_refused(&settings, "no synchronous standbys");
    let mut standby = primary.standby().unwrap();
    settings.storage.url = Server::url_of(&[&standby, &primary]).parse().ok();
    settings.storage.connections_max = 12;
    let database = holder(&settings);
    standby.crash().unwrap();

    let append = || database.append(FENCE, &[(vec![1], vec![2])]);
    let commit = || database.commit(FENCE, Area::State, 1, &WriteSet::default());
    let cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND application_name = 'tombolo'";
    thread::scope(|scope| {
        for write in [scope.spawn(append), scope.spawn(commit)] {
            eventually(|| primary.query(cancel).is_ok() && write.is_finished());
            let error = write.join().unwrap().unwrap_err().to_string();
            assert!(error.contains("unavailable: canceling wait for synchronous"), "{error}");
        }
        // The two waits overlap, which keeps the test short.
        let pins: Vec<_> = (0..11).map(|_| database.pin().unwrap()).collect();
        let repeated = scope.spawn(append);
        assert!(database.pin().unwrap_err().to_string().contains("all 12 connections"));
        assert!(repeated.join().unwrap().unwrap_err().to_string().contains("no answer in 10 s"));
        database.read(Area::State, Selection::Keys(&[]), 1).unwrap();
        drop(pins);
    });
    standby.start().unwrap();
    eventually(|| append().is_ok());

    primary.configure("synchronous_standby_names = ''\nfsync = off").unwrap();
    eventually(|| matches!(append(), Err(DatabaseError::Refused(_))));
    settings.storage.single_copy = true;
    assert_refused(&settings, "fsync = off");
}

#[test]
fn a_stalled_commit_delays_no_transfer_and_is_fenced_by_it() {
    let server = Server::new().unwrap();
    let database = holder(&settings(&server.url()));
    let stall = "SET search_path = tombolo_tombolo_a; CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS $$ \
        BEGIN WHILE (SELECT min(holder) FROM tombolo_tombolo_a.spaces) = 1 LOOP PERFORM pg_sleep(0.02); END LOOP; \
        RETURN NULL; END $$; CREATE TRIGGER stall AFTER INSERT ON state EXECUTE FUNCTION stall()";
    server.query(stall).unwrap();
    let batch = WriteSet { written: vec![(vec![1], vec![2])], ..WriteSet::default() };
    thread::scope(|scope| {
        let commit = scope.spawn(|| database.commit(FENCE, Area::State, 1, &batch));
        let stalled = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
        eventually(|| server.query(stalled).unwrap() == "1");
        database.append(FENCE, &batch.written).unwrap();
        database.transfer(database.lease().unwrap(), 2).unwrap();
        assert_eq!(commit.join().unwrap(), Err(DatabaseError::Fenced));
    });
    assert_eq!(database.read(Area::State, Selection::Keys(&[vec![1]]), 1).unwrap().entries, []);
}

#[test]
fn sessions_that_ended_while_idle_are_replaced_but_a_pin_is_not() {
    let mut server = Server::new().unwrap();
    let database = holder(&settings(&server.url()));
    let lease = database.lease();
    let pin = database.pin().unwrap();
    server.crash().unwrap();
    server.start().unwrap();
    assert_eq!(database.lease(), lease);
    for _ in 0..2 {
        let read = pin.read(Area::State, Selection::Keys(&[]), 1);
        assert!(matches!(read, Err(DatabaseError::Unavailable(_))), "{read:?}");
    }
}

#[test]
fn threads_share_a_pin_which_ends_without_another_call() {
    let server = Server::new().unwrap();
    let database = holder(&settings(&server.url()));
    let written: Vec<_> = (0..4).map(|key| (vec![key], vec![key; 1 << 20])).collect();
    let batch = WriteSet { written, ..WriteSet::default() };
    database.commit(FENCE, Area::State, 1, &batch).unwrap();
    let pin = database.pin().unwrap();
    thread::scope(|scope| {
        for (key, value) in &batch.written {
            scope.spawn(|| {
                let keys = [key.clone()];
                let page = pin.read(Area::State, Selection::Keys(&keys), 1).unwrap();
                assert!(page.entries == [(key.clone(), value.clone())]);
            });
        }
    });
    let open = "SELECT count(xact_start) FROM pg_stat_activity WHERE application_name = 'tombolo'";
    assert_eq!(server.query(open).unwrap(), "1");
    drop(pin);
    eventually(|| server.query(open).unwrap() == "0");
}

#[test]
fn a_silent_host_is_given_up() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap();
    let result = connect(&settings(&format!("postgres://u@{address}/d")));
    assert_eq!(result, Err(DatabaseError::Unavailable(format!("{address}: no answer in 3 s"))));
}

#[test]
fn a_login_may_take_longer_than_a_wait_for_a_connection() {
    let server = Server::new().unwrap();
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = server.url().replace('@', &format!("@{},", silent.local_addr().unwrap()));
    Postgres::new(&settings(&url)).unwrap().pin().unwrap();
}

#[test]
fn certificates_and_passwords_are_checked() {
    let mut server = Server::new().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let own = folder.path().join("own");
    let other = folder.path().join("other");
    let password = folder.path().join("password");
    let port = server.port();
    let with = |host: &str, query: &str, authority: Option<&std::path::Path>| {
        let mut settings =
            settings(&format!("postgres://postgres:stale@{host}:{port}/postgres{query}"));
        settings.storage.ca_file = authority.map(|folder| Authority::files(folder).certificate);
        settings.storage.password_file = Some(password.clone());
        settings
    };
    let plain = with("127.0.0.1", "", None);
    assert_refused(&plain, "cannot read the password file");
    fs::write(&password, vec![b'x'; (16 << 10) + 1]).unwrap();
    assert_refused(&plain, "exceeds 16384 bytes");
    fs::write(&password, "open sesame\n").unwrap();
    connect(&with("127.0.0.1", "?sslmode=prefer", None)).unwrap();
    assert_refused(&with("127.0.0.1", "?sslmode=require", None), "offers no TLS");

    let authority = Authority::create(&own, &plain.cluster.id, Validity::days(1)).unwrap();
    Authority::create(&other, &plain.cluster.id, Validity::days(1)).unwrap();
    let issued = authority.issue(plain.region.name, &[], Validity::days(1)).unwrap();
    server.query("ALTER ROLE postgres PASSWORD 'open sesame'").unwrap();
    server.crash().unwrap();
    server.write("server.crt", &fs::read(issued.certificate).unwrap()).unwrap();
    server.write("server.key", &fs::read(issued.key).unwrap()).unwrap();
    server.write("pg_hba.conf", b"hostssl all all all md5").unwrap();
    server.configure("ssl = on\nlisten_addresses = '127.0.0.1,127.0.0.2'").unwrap();
    server.start().unwrap();

    let encrypted = Postgres::new(&with("localhost", "", Some(&own))).unwrap();
    contract::check(&encrypted, &mut |_, _| {}).unwrap();
    connect(&with("127.0.0.1", "", Some(&own))).unwrap();
    connect(&with("127.0.0.2", "?sslmode=verify-ca", Some(&own))).unwrap();
    connect(&with("127.0.0.2", "?sslmode=require", None)).unwrap();
    assert_refused(&with("127.0.0.1", "?sslmode=disable", None), "pg_hba.conf");
    assert_refused(&with("127.0.0.2", "", Some(&own)), "not valid for name");
    assert_refused(&with("127.0.0.1", "?sslmode=verify-full", None), "storage.ca_file");
    assert_refused(
        &with("127.0.0.1", "?sslmode=require", Some(&other)),
        "invalid peer certificate",
    );
    assert_refused(&settings(&format!("{}?sslmode=require", server.url())), "password missing");
    fs::write(&password, "wrong").unwrap();
    assert_refused(&with("127.0.0.1", "", Some(&own)), "password authentication failed");
}
