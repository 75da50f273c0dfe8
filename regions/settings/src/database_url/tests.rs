//! URLs and variables become options, or an error that names the cause.

use std::time::Duration;

use super::*;

/// `variables` has the form `A=1 B=2`.
fn options(rest: &str, variables: &str) -> Result<ConnectOptions, DatabaseUrlError> {
    let environment = |name: &str| {
        let mut pairs = variables.split(' ').filter_map(|pair| pair.split_once('='));
        pairs.find(|(known, _)| *known == name).map(|(_, value)| value.into())
    };
    format!("postgres://{rest}").parse::<DatabaseUrl>()?.options(None, &environment)
}

#[test]
fn hosts_have_many_spellings() {
    for (rest, variables, expected) in [
        ("a,[::1]:7,[::2]/d", "", "a:5432 [::1]:7 [::2]:5432"),
        ("[fe80::1%25eth0]", "", "[fe80::1%eth0]:5432"),
        ("x:1?host=a,::1&port=7", "", "a:7 [::1]:7"),
        ("/d?host=/run/db", "PGPORT=7", "/run/db:7"),
        ("u@%2Frun%2Fdb/d", "PGPORT=7", "/run/db:7"),
        ("/d?host=@db", "", "@db:5432"),
        ("?hostaddr=10.0.0.1", "", "10.0.0.1:5432"),
        (":7", "", ":7"),
        ("", "PGHOST=a,b PGPORT=1,2", "a:1 b:2"),
        ("a", "PGHOST=b PGPORT=7 PGHOSTADDR=::1 PGSERVICE=s", "a:5432"),
    ] {
        let hosts = options(rest, variables).unwrap().hosts;
        let hosts: Vec<_> = hosts.iter().map(ToString::to_string).collect();
        assert_eq!(hosts.join(" "), expected, "{rest}");
    }
    assert_eq!(options("a", "PGPORT=7").unwrap().overruled, ["PGPORT"]);
}

#[test]
fn a_password_may_have_any_characters() {
    for (rest, expected) in [
        ("u:a?b#c:d&e=+[ ]@h/d", &b"a?b#c:d&e=+[ ]"[..]),
        ("u:%40%2f%FF%zz@h", b"@/\xff%zz"),
        ("u:old@h/d?password=a@b", b"a@b"),
        ("u@h", b"variable"),
    ] {
        assert_eq!(options(rest, "PGPASSWORD=variable").unwrap().password.unwrap(), expected);
    }
}

#[test]
fn a_refused_url_names_the_parameter_or_variable() {
    for (rest, variables, expected) in [
        ("h?pgbouncer=true", "", "the parameter pgbouncer is unknown"),
        ("h?sslcrl=f", "", "sslcrl is not supported"),
        ("h", "PGSSLCRL=f", "PGSSLCRL is not supported"),
        ("", "PGSERVICE=s", "PGSERVICE is not supported"),
        ("", "PGREQUIREPEER=u", "PGREQUIREPEER is not supported"),
        ("h", "PGGSSENCMODE=require", "PGGSSENCMODE must be disable or prefer"),
        ("h?connect_timeout=1s", "", "connect_timeout must be a whole number"),
        ("", "PGPORT=x", "PGPORT must be a number up to 65535"),
        ("a,b?hostaddr=::1", "", "hostaddr must be one address for each host"),
        ("u%00@h", "", "user must be free of zero bytes"),
        (
            "h?sslrootcert=system&ssl=true",
            "",
            "sslmode must be verify-full, as sslrootcert is system",
        ),
        (&["h"; 17].join(","), "", "host must be at most 16 hosts"),
    ] {
        assert_eq!(options(rest, variables).unwrap_err().to_string(), expected);
    }
    let harmless = "PGSSLCRL=f PGREQUIREPEER=u PGTARGETSESSIONATTRS=standby";
    assert_eq!(options("localhost", harmless).unwrap().warnings.len(), 3);
}

#[test]
fn only_a_stated_mode_lowers_the_protection_beyond_loopback() {
    for (rest, variables, expected) in [
        ("h", "PGREQUIRESSL=1", SslMode::VerifyFull),
        ("localhost?hostaddr=10.0.0.1", "", SslMode::VerifyFull),
        ("localhost?sslrootcert=f", "", SslMode::VerifyFull),
        ("localhost?channel_binding=require", "", SslMode::Require),
        ("localhost", "PGSSLROOTCERT=f", SslMode::Prefer),
        ("localhost,[::1]", "", SslMode::Allow),
        ("h", "PGSSLMODE=allow", SslMode::Allow),
        ("h?ssl=true", "PGSSLMODE=disable", SslMode::Require),
    ] {
        assert_eq!(options(rest, variables).unwrap().ssl.mode, expected, "{rest}");
    }
}

#[test]
fn the_time_for_a_login_is_bounded() {
    for (given, seconds) in [("", 3), ("10", 10), ("0", 60), ("-1", 60), ("61", 60)] {
        let options = options(&format!("h?connect_timeout={given}"), "").unwrap();
        assert_eq!(options.timeout, Duration::from_secs(seconds));
    }
}

#[test]
fn the_first_matching_line_of_a_passfile_has_the_password() {
    let file = b"#h:1:d:u:no\nh:1:d:u\n\\*:1:d:u:no\n\\:\\:1:*:d:u:a\\:b\\\\:c\n*:1:*:u:any\r\n";
    assert_eq!(password_in_passfile(file, ["::1", "1", "d", "u"]).unwrap(), b"a:b\\");
    assert_eq!(password_in_passfile(file, ["h", "1", "d", "u"]).unwrap(), b"any");
    assert_eq!(password_in_passfile(file, ["h", "2", "d", "u"]), None);
}

#[test]
fn a_bad_value_of_any_parameter_or_variable_is_reported_by_its_name() {
    for &(name, variable, _) in parameters::PARAMETERS {
        let error = options(&format!("h?{name}=%00"), "").unwrap_err().to_string();
        assert!(error.starts_with(&format!("{name} ")), "{error}");
        let Some(variable) = variable else { continue };
        let fault = match options("", &format!("{variable}=\0")) {
            Ok(options) => options.warnings[0].to_string(),
            Err(error) => error.to_string(),
        };
        assert!(fault.starts_with(&format!("{variable} ")), "{fault}");
    }
}
