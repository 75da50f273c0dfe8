//! One set of tokens serves all spaces, and each grant holds only in its own.

use std::net::SocketAddr;

use serde_json::json;

use super::provider::Provider;
use super::{assert_refused, client, id, issue, revoke, start_alone};
use crate::spaces;
use crate::support::{CliRun, LocalRegion, RawEditor, RespClient, free_address};

#[test]
fn a_grant_holds_only_in_its_spaces() {
    let provider = Provider::new(1);
    let redis = free_address();
    let cluster = start_alone(&|settings| {
        provider.configure(settings);
        settings.jwt.spaces_claim = "spaces".to_owned();
        settings.space_mut("eu".parse().unwrap()).redis = Some(redis);
    });
    let a = cluster.at("a");
    let [eu] = spaces::create("eu", [a]);
    a.define("t", "register");
    eu.define("t", "register");
    eu.define("patients", "text");
    let user = provider.sign("spaces", "eu");
    check_items(a, &user);
    check_operators(a);
    check_other_protocols(a, redis);

    for prefix in ["", "/spaces/eu"] {
        let path = format!("{prefix}/v1/tables/t");
        assert_refused(
            &client(a.api, &user).call("DELETE", &path, None).unwrap(),
            403,
            "forbidden",
        );
    }
    let form = [("Content-Type", "application/x-www-form-urlencoded")];
    let body = format!("token={user}");
    let target = "/spaces/eu/console/login?next=items%3Ftable%3Dt";
    let login = client(a.admin, &user).send("POST", target, &form, body.as_bytes()).unwrap();
    assert_eq!((login.status, login.header("location")), (303, Some("items?table=t")));
    for word in ["patients", "jwt:al"] {
        assert!(eu.call_admin("GET", "/v1/audit").text().contains(word), "{word}");
        assert!(!a.call_admin("GET", "/v1/audit").expect(200).to_string().contains(word), "{word}");
    }
    assert!(!spaces::directory(a, "eu").join("tokens").exists());
}

fn create(region: &LocalRegion, options: &str) -> String {
    let words: Vec<_> = ["tokens", "create", "app"].into_iter().chain(options.split(' ')).collect();
    let run = CliRun::at(region, &words);
    assert_eq!(run.code, 0, "{run:?}");
    run.out.trim_end().to_owned()
}

fn check_items(a: &LocalRegion, user: &str) {
    for (token, writable) in [
        (create(a, "--scopes write"), &["default"][..]),
        (create(a, "--scopes write --spaces *"), &["default", "eu"]),
        (create(a, "--grant read@default --grant write:t,patients --spaces eu"), &["eu"]),
        (user.to_owned(), &["eu"]),
    ] {
        let mut client = client(a.api, &token);
        for space in ["default", "eu"] {
            let path = format!("/spaces/{space}/v1/tables/t/items/al-1");
            let reply = client.call("PUT", &path, Some(&json!(1))).unwrap();
            let question = json!({"call": {"method": "PUT", "path": path}});
            let explained = client.call("POST", "/v1/access/explain", Some(&question)).unwrap();
            assert_eq!(explained.body["call"]["allowed"], writable.contains(&space));
            if writable.contains(&space) {
                assert!(reply.status < 300, "{reply:?}");
            } else {
                assert_refused(&reply, 403, "forbidden");
                assert!(reply.body["detail"].as_str().unwrap().ends_with(&format!("{space:?}")));
            }
        }
    }
}

fn check_operators(a: &LocalRegion) {
    for (space, listed) in [("eu", 1), ("default", 2)] {
        let token = issue(a, &json!({"name": space, "scopes": ["administer"], "spaces": [space]}));
        let mut admin = client(a.admin, &token);
        let mut call = |method, path: &str| {
            admin.call(method, &format!("/spaces/{space}{path}"), None).unwrap()
        };
        call("GET", "/v1/audit").expect(200);
        assert_eq!(
            call("GET", "/v1/spaces").expect(200)["spaces"].as_array().unwrap().len(),
            listed
        );
        for (method, path) in [
            ("GET", "/v1/tokens"),
            ("POST", "/v1/tokens"),
            ("DELETE", &format!("/v1/tokens/{}", id(&token))),
            ("PUT", "/v1/spaces/eu"),
            ("DELETE", "/v1/spaces/eu"),
            ("POST", "/v1/members"),
        ] {
            assert_refused(&call(method, path), 403, "forbidden");
        }
    }
    let operator = create(a, "--scopes operate");
    let run = |line: &str| {
        CliRun::at(a, &line.split(' ').chain(["--token", &operator]).collect::<Vec<_>>())
    };
    for line in ["links", "verify"] {
        assert!(run(line).expect_notes().errors.contains("omits the space eu"), "{line}");
    }
    assert!(run("failover --from a --to a").expect(4).errors.contains("space eu: "));
    run("failover --from a --to a --space default").expect(0);
    let mut scraper = client(a.admin, &create(a, "--scopes monitor"));
    assert!(scraper.call("GET", "/metrics", None).unwrap().text().contains(r#"space="eu""#));
    assert_refused(&scraper.call("GET", "/spaces/eu/v1/counts", None).unwrap(), 403, "forbidden");
}

fn check_other_protocols(a: &LocalRegion, redis: SocketAddr) {
    let outside = create(a, "--scopes read,write");
    let inside = create(a, "--scopes read,write --spaces eu");
    for (token, status) in [(&outside, 403), (&inside, 200)] {
        client(a.api, token).call("GET", "/spaces/eu/couch/_all_dbs", None).unwrap().expect(status);
    }
    let eu = a.in_space("eu");
    assert_eq!(RawEditor::connect(&eu, "patients/k", Some(&outside)).err(), Some(403));
    let editor = RawEditor::connect(&eu, "patients/k", Some(&inside)).unwrap();
    let mut redis = RespClient::connect(redis).unwrap();
    assert!(redis.ask(&format!("AUTH {outside}")).starts_with("NOPERM"));
    assert_eq!(redis.ask(&format!("AUTH {inside}; SET k 1")), "OK; OK");
    revoke(a, &inside);
    redis.expect_end();
    assert!(editor.closed().starts_with("4401 "));
}
