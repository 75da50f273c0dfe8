//! libpq's parameters and variables have their effect.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use tombolo_harness::postgres::Server;
use tombolo_tls::{Authority, Validity};

use super::{assert_refused, dialer, dialer_in, select};

#[test]
fn sockets_variables_and_passfiles_work_and_no_variable_moves_a_region() {
    let mut server = Server::new().unwrap();
    let port = server.port();
    let folder = server.query("SHOW data_directory").unwrap();
    server.query("CREATE ROLE shop SUPERUSER LOGIN PASSWORD 'a:b?#'").unwrap();
    server.query("CREATE DATABASE other").unwrap();
    server.crash().unwrap();
    server
        .write("pg_hba.conf", b"local all all trust\nhost all shop all md5\nhost all all all trust")
        .unwrap();
    server.configure(&format!("unix_socket_directories = '{folder},@tombolo'")).unwrap();
    server.start().unwrap();
    let home = tempfile::tempdir().unwrap();
    let dial = |rest: &str, variables: &str| {
        dialer_in(&format!("postgres://{rest}"), variables, Some(home.path()))?.dial()
    };
    let account = |rest: &str, variables: &str| {
        select(&dial(rest, variables).unwrap(), "user || '/' || current_database()")
    };

    let host = format!("127.0.0.1:{port}");
    let short = format!("postgres@{host}");
    assert_eq!(account(&short, "PGDATABASE=other"), "postgres/other");
    assert_eq!(account(&short, ""), "postgres/postgres");
    assert_eq!(account(&short, "PGDATABASE=other"), "postgres/postgres");
    let all =
        format!("PGHOST=127.0.0.1 PGPORT={port} PGUSER=shop PGPASSWORD=a:b?# PGDATABASE=other");
    assert_eq!(account("", &all), "shop/other");
    for rest in [
        format!("shop@/other?host={folder}&port={port}&sslmode=verify-full"),
        format!("shop@{}:{port}/other", folder.replace('/', "%2F")),
        format!("shop@:{port}/other?host=@tombolo"),
        format!("shop:a:b?#@name.invalid:{port}/other?hostaddr=127.0.0.1"),
    ] {
        assert_eq!(account(&rest, ""), "shop/other");
    }
    let usual = "sslmode=disable&connect_timeout=10&channel_binding=prefer&sslrootcert=ca.pem&\
        target_session_attrs=primary&user=postgres&load_balance_hosts=random&options=-c%20a.b%3Dc";
    let session = dial(&format!("{host}?{usual}"), "PGAPPNAME=app").unwrap();
    assert_eq!(select(&session, "current_setting('application_name')"), "app");
    assert_eq!(select(&session, "current_setting('a.b')"), "c");

    let shop = format!("shop@{host}/other");
    let passfile = home.path().join(".pgpass");
    fs::write(&passfile, format!("{host}:*:shop:a\\:b?#")).unwrap();
    fs::set_permissions(&passfile, Permissions::from_mode(0o644)).unwrap();
    assert_refused(dial(&shop, ""), "0600");
    fs::set_permissions(&passfile, Permissions::from_mode(0o600)).unwrap();
    assert_eq!(account(&shop, ""), "shop/other");
    fs::write(&passfile, vec![b'#'; (1 << 20) + 1]).unwrap();
    assert_refused(dial(&shop, ""), "exceeds 1048576 bytes");
    server.crash().unwrap();
    assert_refused(dial(&short, "PGSERVICE=s"), "PGSERVICE does not apply");
}

#[test]
fn the_parameters_of_tls_have_their_effect() {
    let mut server = Server::new().unwrap();
    let home = tempfile::tempdir().unwrap();
    let folder = home.path().join(".postgresql");
    let authority = Authority::create(&folder, &"c".parse().unwrap(), Validity::days(1)).unwrap();
    Authority::create(home.path(), &"c".parse().unwrap(), Validity::days(1)).unwrap();
    let root = Authority::files(&folder).certificate;
    let other_root = Authority::files(home.path()).certificate;
    let issued = authority.issue("holder".parse().unwrap(), &[], Validity::days(1)).unwrap();
    for role in ["holder", "secure", "plain"] {
        server.query(&format!("CREATE ROLE {role} SUPERUSER LOGIN PASSWORD 'p'")).unwrap();
    }
    let version: u32 = server.query("SHOW server_version_num").unwrap().parse().unwrap();
    server.crash().unwrap();
    for (name, file) in
        [("server.crt", &issued.certificate), ("server.key", &issued.key), ("root.crt", &root)]
    {
        server.write(name, &fs::read(file).unwrap()).unwrap();
    }
    let rules = "hostssl all holder all cert\nhostssl all secure all scram-sha-256\n\
        hostnossl all plain all trust\nhost all postgres all trust";
    server.write("pg_hba.conf", rules.as_bytes()).unwrap();
    server
        .configure("ssl = on\nssl_ca_file = 'root.crt'\nssl_max_protocol_version = 'TLSv1.2'")
        .unwrap();
    // With TLS 1.2, the server takes a client's key only on its own curve.
    server.configure("ssl_ecdh_curve = 'secp384r1'").unwrap();
    server.start().unwrap();
    let url = |user: &str, query: &str| {
        format!("postgres://{user}:p@127.0.0.1:{}/postgres?{query}", server.port())
    };

    let identity =
        format!("sslcert={}&sslkey={}", issued.certificate.display(), issued.key.display());
    let other = format!("sslrootcert={}", other_root.display());
    for (user, query, is_encrypted) in [
        ("postgres", "sslmode=allow", false),
        ("secure", "sslmode=allow", true),
        ("secure", "", true),
        ("postgres", "sslmode=prefer&sslsni=0", true),
        ("plain", "sslmode=prefer", false),
        ("postgres", &format!("sslmode=prefer&{other}"), false),
        ("secure", "sslmode=require&channel_binding=require", true),
        ("holder", &format!("sslrootcert={}&{identity}", root.display()), true),
    ] {
        let session = dialer(&url(user, query)).dial().unwrap();
        let ssl = select(&session, "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()");
        assert_eq!(ssl, is_encrypted.to_string(), "{user} with {query}");
    }
    let dial =
        |user: &str, query: &str| dialer_in(&url(user, query), "", Some(home.path()))?.dial();
    for (user, query, cause) in [
        ("secure", "sslmode=disable", "sslmode is disable"),
        ("plain", "ssl=true", "pg_hba.conf"),
        ("postgres", "channel_binding=require", "channel_binding requires"),
        ("postgres", &format!("sslmode=require&{other}"), "certificate"),
        ("postgres", "sslmode=require&sslrootcert=missing", "sslrootcert"),
        ("postgres", "sslrootcert=system", "sslrootcert"),
        ("postgres", "ssl=true&ssl_min_protocol_version=TLSv1.3", "ssl_min_protocol_version"),
        ("holder", &format!("ssl=true&{identity}&sslcertmode=disable"), "client certificate"),
        ("holder", "ssl=true&sslcert=missing", "sslcert or sslkey is missing"),
    ] {
        assert_refused(dial(user, query), cause);
    }
    assert_eq!(dial("postgres", "ssl=true&sslnegotiation=direct").is_ok(), version >= 170_000);

    fs::copy(&root, folder.join("root.crt")).unwrap();
    fs::copy(&issued.certificate, folder.join("postgresql.crt")).unwrap();
    fs::copy(&issued.key, folder.join("postgresql.key")).unwrap();
    dial("holder", "sslmode=verify-full").unwrap();
}
