//! The command line manages tokens over HTTPS, and shows its own token to nobody.

use std::fs;
use std::io::BufReader;
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::PermissionsExt as _;

use super::{assert_not_in_files, id, secret};
use crate::demo::secure_demo;
use crate::support::{
    CliRun, HttpClient, HttpCredentials, Process, WAIT_TIMEOUT, base_port, eventually, loopback,
    read_head, tombolo, until,
};

#[test]
fn a_secure_demo_serves_https_and_its_token_manages_others() {
    let folder = tempfile::tempdir().unwrap();
    let port = base_port(2);
    let (mut demo, ca, token) = secure_demo(folder.path(), port, &["us-east", "eu-west"]);
    let status = |token: Option<&str>| {
        let credentials =
            HttpCredentials { ca: Some((&ca).into()), token: token.map(str::to_owned) };
        let mut client = HttpClient::with(loopback(port + 11), credentials);
        client.call("GET", "/v1/tables", None).unwrap().status
    };
    assert_eq!((status(Some(&token)), status(None)), (200, 401));

    let url = format!("localhost:{}", port + 1);
    let run = |token: &str, arguments: &str| {
        let options = ["--url", &url, "--ca", &ca, "--token", token];
        CliRun::standalone(&arguments.split(' ').chain(options).collect::<Vec<_>>())
    };
    let created = run(&token, "tokens create app --scopes read,write --tables a,b* --key-prefix k");
    let app = created.out.trim_end();
    assert!(created.code == 0 && !created.errors.contains(secret(app)), "{created:?}");
    eventually("the other region knows it", || status(Some(app)) == 200);

    let variables = [("TOMBOLO_URL", &url), ("TOMBOLO_CA", &ca), ("TOMBOLO_TOKEN", &token)];
    let listed = tombolo().envs(variables).arg("tokens").output();
    let listed = String::from_utf8(listed.unwrap().stdout).unwrap();
    let rows: Vec<Vec<_>> = listed.lines().map(|row| row.split_whitespace().collect()).collect();
    let of_demo = [id(&token), "demo", "administer", "*", "-", "never"];
    assert_eq!(rows[1..], [of_demo, [id(app), "app", "read,write", "a,b*", "k", "never"]]);
    let help = tombolo().envs(variables).args(["tokens", "--help"]).output().unwrap().stdout;
    let help = String::from_utf8(help).unwrap();
    assert!(help.contains("TOMBOLO_TOKEN") && !help.contains(secret(&token)), "{help}");

    let member = run(&token, "tokens create al --grant read:a --grant write:a,b:al:").out;
    assert_eq!(run(&token, "tokens").out.matches(id(&member)).count(), 2);
    run(&token, "tokens explain al PUT /v1/tables/b/items/al:1").expect(0);
    let call = format!("tokens explain {} PUT /v1/tables/a/items/bo:1", member.trim_end());
    assert!(run(&token, &call).expect(4).out.contains("bo:1 is refused"));

    assert!(run(app, "tokens list").expect(4).errors.contains("forbidden"));
    run(&token, "tokens revoke nobody").expect(3);
    // A pasted token may lack its first letter.
    run(&token, &format!("tokens revoke {}", &app[1..])).expect(0);
    eventually("the other region refuses it", || status(Some(app)) == 401);
    let refused = run(app, "tables").expect(4).errors;
    assert!(refused.contains("was revoked") && !refused.contains(secret(app)), "{refused}");

    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, format!("{token}\n")).unwrap();
    let audit = run(&format!("@{}", file.path().display()), "audit --limit 1").expect(0);
    let row = audit.lines()[1].split_whitespace().skip(1).collect::<Vec<_>>().join(" ");
    assert_eq!(
        row,
        format!("us-east demo ok DELETE /v1/tokens/{{id}} /v1/tokens/{} name=app", id(app))
    );
    demo.process.stop();

    let (mut demo, same_ca, next) = secure_demo(folder.path(), port, &["us-east", "eu-west"]);
    assert_eq!(same_ca, ca);
    assert_eq!([&next, &token, app].map(|it| status(Some(it))), [200, 200, 401]);
    demo.process.stop();
    // Only the private file of the demo's profile holds a token, and only the latest.
    let profile = folder.path().join("data/token");
    assert_eq!(fs::metadata(&profile).unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(fs::read_to_string(&profile).unwrap(), format!("{next}\n"));
    fs::remove_file(profile).unwrap();
    assert_not_in_files(folder.path(), &[&token, &next, app]);
}

#[test]
fn a_token_among_the_arguments_leaves_the_process_list() {
    let token = "5e".repeat(32);
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    listener.set_nonblocking(true).unwrap();
    let url = listener.local_addr().unwrap().to_string();
    for option in [vec!["--token", &token], vec![&format!("--token={token}")]] {
        let command =
            Process::start_unobserved(tombolo().args(option).args(["tables", "--url", &url]));
        let (stream, _) = until(WAIT_TIMEOUT, "the command connects", || {
            listener.accept().map_err(|error| error.to_string())
        });
        let arguments = fs::read_to_string(format!("/proc/{}/cmdline", command.pid())).unwrap();
        assert!(arguments.contains("tables") && !arguments.contains(&token), "{arguments}");
        let head = read_head(&mut BufReader::new(&stream)).unwrap();
        assert!(head.lines().any(|line| line.ends_with(&format!(": Bearer {token}"))));
        drop(command);
    }
}
