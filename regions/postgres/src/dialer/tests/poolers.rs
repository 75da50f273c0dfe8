//! A real `pgbouncer` stands between the dialer and the server.

use tombolo_harness::postgres::{Pooler, Server};

use super::{DialError, Dialer, Login, assert_refused, dialer};

/// Logs in as any other client of the pool.
fn client(dialer: &Dialer) -> Login {
    let account = &dialer.connector.options.account;
    dialer.addresses.find(|endpoint| dialer.connector.log_in(endpoint, account)).unwrap()
}

#[test]
fn a_pooler_that_shares_sessions_is_refused_and_they_stay_unchanged() {
    let server = Server::new().unwrap();
    let changes = "SELECT name FROM pg_prepared_statements UNION SELECT name FROM pg_settings \
        WHERE source = 'session' AND name NOT IN ('application_name', 'client_encoding')";
    for (size, round_robin, busy) in [(1, 0, 0), (3, 0, 0), (2, 1, 0), (3, 1, 0), (3, 1, 2)] {
        let settings = format!(
            "pool_mode = transaction\ndefault_pool_size = {size}\nserver_round_robin = {round_robin}"
        );
        let pooler = Pooler::new(&server, &settings).unwrap();
        let dialer = dialer(&pooler.url());
        let mut clients: Vec<_> = (0..size).map(|_| client(&dialer)).collect();
        for client in &mut clients {
            client.row("BEGIN").unwrap();
        }
        for client in &mut clients[busy..] {
            client.row("COMMIT").unwrap();
        }
        assert_refused(dialer.dial(), "pooler in transaction or statement mode");
        for client in &mut clients {
            assert_eq!(client.row(&format!("BEGIN; {changes}")), Ok(Vec::new()));
        }
    }
    for settings in ["pool_mode = statement", "pool_mode = transaction\nserver_lifetime = 0"] {
        let pooler = Pooler::new(&server, settings).unwrap();
        assert_refused(dialer(&pooler.url()).dial(), "pool_mode = session");
    }
}

#[test]
fn a_pooler_in_session_mode_and_a_server_give_all_their_connections() {
    let server = Server::new().unwrap();
    server.query("CREATE ROLE lone LOGIN CONNECTION LIMIT 1").unwrap();
    server.query("GRANT ALL ON DATABASE postgres TO lone").unwrap();
    let few_sessions = Pooler::new(&server, "default_pool_size = 1").unwrap();
    let few_clients = Pooler::new(&server, "max_client_conn = 3").unwrap();
    let direct = format!("{}?user=lone", server.url());
    for (url, count) in [(direct, 1), (few_sessions.url(), 1), (few_clients.url(), 3)] {
        let dialer = dialer(&url);
        let sessions: Vec<_> = (0..count).map(|_| dialer.dial().unwrap()).collect();
        let error = dialer.dial().unwrap_err();
        assert!(matches!(error, DialError::TooManyConnections(_)), "{error:?}");
        assert!(sessions.iter().all(|session| dialer.is_current(session)));
    }
    assert_refused(
        dialer(&format!("{}?options=-ca.b=c", few_sessions.url())).dial(),
        "unsupported startup parameter",
    );
}
