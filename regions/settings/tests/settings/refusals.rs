//! These tests pin the exact messages for invalid settings.

use tombolo_settings::{Settings, SettingsError};

use crate::{load, load_bytes, us_east};

/// Returns the error message for `more`, without the file's directory.
fn refusal(more: &str, variables: &[(&str, &str)]) -> String {
    let message = load(more, variables).unwrap_err().to_string();
    match (message.find("in /"), message.find("tombolo.toml")) {
        (Some(start), Some(end)) => format!("{}in {}", &message[..start], &message[end..]),
        _ => message,
    }
}

#[test]
fn unknown_names_are_refused_with_the_name_that_was_meant() {
    assert_eq!(
        refusal("[http]\nworker = 3\n", &[]),
        "unknown setting http.worker (in tombolo.toml); did you mean http.workers?"
    );
    assert_eq!(
        refusal("[replicaton]\nheartbeat_ms = 3\n", &[]),
        "unknown setting replicaton.heartbeat_ms (in tombolo.toml); \
         did you mean replication.heartbeat_ms?"
    );
    assert_eq!(
        refusal("", &[("TOMBOLO__HTTP__VALUE_BYTE_MAX", "1")]),
        "unknown setting http.value_byte_max \
         (from the environment variable TOMBOLO__HTTP__VALUE_BYTE_MAX); \
         did you mean http.value_bytes_max?"
    );
    assert_eq!(refusal("[colours]\n", &[]), "unknown setting colours (in tombolo.toml)");
    let file = "[[cluster.regions]]\nname = \"us-east\"\nreplicaton = \"a:1\"\n";
    assert_eq!(
        refusal(file, &[]),
        "unknown setting cluster.regions[0].replicaton (in tombolo.toml); \
         did you mean cluster.regions.replication?"
    );
}

#[test]
fn a_refusal_lists_the_allowed_values() {
    let cases = [
        (
            "[http]\nvalue_bytes_max = 5\n",
            "http.value_bytes_max = 5 (in tombolo.toml) is invalid; \
             allowed: 1024 to 16777216 bytes",
        ),
        (
            "[http]\nworkers = -1\n",
            "http.workers = -1 (in tombolo.toml) is invalid; allowed: 0 to 512",
        ),
        (
            "[http]\nworkers = 513\n",
            "http.workers = 513 (in tombolo.toml) is invalid; allowed: 0 to 512",
        ),
        (
            "[http]
workers = \"three\"
",
            "http.workers = \"three\" (in tombolo.toml) is invalid; allowed: 0 to 512",
        ),
        (
            "[http]\nworkers = 2.5\n",
            "http.workers = 2.5 (in tombolo.toml) is invalid; allowed: 0 to 512",
        ),
        (
            "[http.workers]\ncount = 2\n",
            "http.workers = a table (in tombolo.toml) is invalid; allowed: 0 to 512",
        ),
        (
            "[[http]]\nworkers = 2\n",
            "http = a value of type array (in tombolo.toml) is invalid; \
             allowed: a section, [http]",
        ),
        (
            "[replication]\nframe_bytes_max = 65536\n",
            "replication.frame_bytes_max = 65536 (in tombolo.toml) is invalid; \
             allowed: 2097152 to 268435456 bytes",
        ),
        (
            "[log]\nlevel = \"loud\"\n",
            "log.level = \"loud\" (in tombolo.toml) is invalid; \
             allowed: error, warn, info, debug, trace",
        ),
        (
            "[listen]\napi = \"localhost\"\n",
            "listen.api = \"localhost\" (in tombolo.toml) is invalid; \
             allowed: ip:port, with an IPv6 address in brackets; port 0 picks a free port",
        ),
        (
            "[[cluster.regions]]\nname = \"us-east\"\n",
            "cluster.regions[0].replication is required (in tombolo.toml); \
             allowed: host:port, with an IPv6 host in brackets",
        ),
        (
            "[[cluster.regions]]\nname = \"US\"\nreplication = \"a:1\"\n",
            "cluster.regions[0].name = \"US\" (in tombolo.toml) is invalid; \
             allowed: 1 to 24 characters of a-z, 0-9 and -, beginning with a letter",
        ),
    ];
    for (file, message) in cases {
        assert_eq!(refusal(file, &[]), message);
    }
}

#[test]
fn values_of_the_environment_are_refused_by_the_name_of_their_variable() {
    assert_eq!(
        refusal("", &[("TOMBOLO__REPLICATION__HEARTBEAT_MS", "soon")]),
        "replication.heartbeat_ms = \"soon\" \
         (from the environment variable TOMBOLO__REPLICATION__HEARTBEAT_MS) is invalid; \
         allowed: 10 to 10000 ms"
    );
    for list in ["", "us-east", "us-east=host", "us-east=a:1,", "US=a:1"] {
        let error = load("", &[("TOMBOLO__CLUSTER__REGIONS", list)]).unwrap_err();
        assert!(
            matches!(&error, SettingsError::NotAllowed { key, .. } if key == "cluster.regions"),
            "{list:?}: {error}"
        );
    }
}

#[test]
fn a_missing_required_setting_is_reported() {
    let error = load_bytes(b"[region]\nname = \"us-east\"\n", &[]).unwrap_err();
    assert!(
        matches!(&error, SettingsError::Missing { key, variable, .. }
            if key == "region.data_dir" && variable == "TOMBOLO__REGION__DATA_DIR"),
        "{error}"
    );
}

#[test]
fn settings_that_do_not_go_together_are_refused_with_the_reason() {
    assert_eq!(
        refusal("[http]\nvalue_bytes_max = 8388608\n[leader]\ngroup_bytes_max = 5000000\n", &[]),
        "leader.group_bytes_max = 5000000 must be at least 8454144 (http.value_bytes_max + 65536), \
         because the largest value must fit in one journal write"
    );
    let others = "[[cluster.regions]]\nname = \"eu-west\"\nreplication = \"eu:1\"\n";
    assert_eq!(
        refusal(others, &[]),
        "cluster.regions does not list this region, us-east; add it, or correct region.name"
    );
}

#[test]
fn ranges_apply_to_values_set_in_code() {
    let mut settings = Settings::for_region(us_east(), "/data");
    settings.replication.compression_level = 20;
    assert_eq!(
        settings.check().unwrap_err().to_string(),
        "replication.compression_level = 20 (set by the program) is invalid; allowed: 1 to 19"
    );
    settings.replication.compression_level = -1;
    assert!(settings.check().is_err());
}

#[test]
fn no_error_quotes_the_session_secret() {
    let long = format!("'{}'", "sesame".repeat(50));
    for value in [&long, "'sesame", "sesame", "'sesame' x"] {
        let text =
            format!("region = {{ name = 'a', data_dir = '/a' }}\ncluster.session_secret = {value}");
        let error = Settings::parse(&text, "a.toml".as_ref(), []).unwrap_err().to_string();
        assert!(!error.contains("sesame"), "{error}");
        assert!(error.contains("line 2") || error.contains("(hidden)"), "{error}");
    }
}
