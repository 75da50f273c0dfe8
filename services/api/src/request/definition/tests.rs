//! These tests check accepted definitions and the code of each refusal.

use super::*;

fn parsed(text: &str) -> Result<TableShape, Problem> {
    let regions = ["us-east", "eu-west"].map(|name| RegionId::new(name).unwrap());
    parse(&JsonText::parse(text.as_bytes()).unwrap(), &regions)
}

fn code(text: &str) -> &'static str {
    parsed(text).unwrap_err().entry().code
}

#[test]
fn only_the_type_is_needed() {
    let register = TableShape {
        data_type: DataType::Register,
        resolver: ResolverKind::LastWriteWins,
        strategy: Strategy::MultiLeader,
        consistency: Consistency::Eventual,
        schema: Arc::default(),
    };
    assert_eq!(parsed(r#"{"type":"register"}"#).unwrap(), register);
    let whole = r#"{"type":"register","resolver":"last_write_wins",
        "strategy":{"mode":"multi_leader"},"regions":["eu-west","us-east"],"fields":{},
        "consistency":"eventual"}"#;
    assert_eq!(parsed(whole).unwrap(), register);
    let session = parsed(r#"{"type":"register","consistency":"session"}"#).unwrap();
    assert_eq!(session.consistency, Consistency::Session);
    assert_eq!(parsed(r#"{"type":"counter"}"#).unwrap().resolver, ResolverKind::Merge);
    assert_eq!(parsed(r#"{"type":"set"}"#).unwrap().resolver, ResolverKind::AddWins);
    assert_eq!(parsed(r#"{"type":"flag"}"#).unwrap().resolver, ResolverKind::EnableWins);
}

#[test]
fn the_declared_home_of_a_printed_table_is_ignored() {
    let members = r#""type":"register","strategy":{"mode":"leader_follower","home":"us-east"}"#;
    let printed = parsed(&format!(r#"{{{members},"declared_home":"eu-west"}}"#)).unwrap();
    assert_eq!(printed, parsed(&format!("{{{members}}}")).unwrap());
}

#[test]
fn every_resolver_that_is_built_can_be_asked_for() {
    for data_type in DataType::ALL {
        for resolver in ResolverKind::for_type(data_type) {
            let function =
                if *resolver == ResolverKind::Custom { r#","function":"f""# } else { "" };
            let text = format!(r#"{{"type":"{data_type}","resolver":"{resolver}"{function}}}"#);
            let shape = parsed(&text).unwrap();
            assert_eq!((shape.data_type, shape.resolver), (data_type, *resolver));
        }
    }
}

#[test]
fn malformed_input_is_a_bad_definition() {
    for text in [
        "[]",
        "1e400",
        "{}",
        r#"{"type":7}"#,
        r#"{"type":"table"}"#,
        r#"{"type":"register","resolver":"newest"}"#,
        r#"{"type":"register","resolver":null}"#,
        r#"{"type":"register","strategy":"multi_leader"}"#,
        r#"{"type":"register","strategy":{}}"#,
        r#"{"type":"register","strategy":{"mode":"single"}}"#,
        r#"{"type":"register","strategy":{"mode":"quorum","preset":"fast"}}"#,
        r#"{"type":"register","strategy":{"mode":"leader_follower","acks":true}}"#,
        r#"{"type":"register","consistency":"sometimes"}"#,
        r#"{"type":"register","regions":"us-east"}"#,
        r#"{"type":"register","regions":[1]}"#,
        r#"{"type":"register","fields":[]}"#,
    ] {
        assert_eq!(code(text), "bad_definition", "{text}");
    }
}

#[test]
fn each_mismatch_gets_its_code() {
    for (text, expected) in [
        (r#"{"type":"register","ttl":1}"#, "unknown_member"),
        (
            r#"{"type":"register","strategy":{"mode":"multi_leader","home":"us-east"}}"#,
            "unknown_member",
        ),
        (r#"{"type":"register","strategy":{"mode":"quorum","home":"us-east"}}"#, "unknown_member"),
        (r#"{"type":"register","resolver":"merge"}"#, "resolver_mismatch"),
        (r#"{"type":"counter","resolver":"last_write_wins"}"#, "resolver_mismatch"),
        (r#"{"type":"set","resolver":"enable_wins"}"#, "resolver_mismatch"),
        (r#"{"type":"register","fields":{"a":{"type":"counter"}}}"#, "fields_mismatch"),
        (r#"{"type":"register","regions":["us-east","mars"]}"#, "regions_mismatch"),
        (r#"{"type":"register","regions":["us-east","us-east"]}"#, "regions_mismatch"),
        (r#"{"type":"register","regions":[]}"#, "regions_mismatch"),
    ] {
        assert_eq!(code(text), expected, "{text}");
    }
}

#[test]
fn unbuilt_features_are_not_supported_yet() {
    assert_eq!(code(r#"{"type":"register","regions":["us-east"]}"#), "not_supported_yet");
    assert_eq!(code(r#"{"type":"register","consistency":"strong"}"#), "strong_needs_home");
}

#[test]
fn each_bad_schema_or_group_gets_its_code_and_names_the_place() {
    let index = |fields: &str| format!(r#""indexes":{{"a":{{"fields":[{fields}]}}}}"#);
    let member = str::to_owned;
    let group = member(r#""strategy":{"mode":"leader_follower","home":"us-east","group":"A"}"#);
    for (members, code, place) in [
        (member(r#""ttl_ms":0"#), "bad_definition", "`ttl_ms`"),
        (member(r#""ttl_ms":1.5"#), "bad_definition", "`ttl_ms`"),
        (member(r#""ttl_ms":18446744073709551615"#), "bad_definition", "`ttl_ms`"),
        (member(r#""ttl_ms":1,"resolver":"max""#), "expiry_unsupported", "`max`"),
        (member(r#""ttl_ms":1,"resolver":"min""#), "expiry_unsupported", "`min`"),
        (member(r#""ttl_ms":1,"resolver":"first_write_wins""#), "expiry_unsupported", "`ttl_ms`"),
        (member(r#""conflict_retention_s":0"#), "bad_definition", "`conflict_retention_s`"),
        (member(r#""conflict_retention_s":"1h""#), "bad_definition", "`conflict_retention_s`"),
        (member(r#""conflict_retention_s":316224001"#), "bad_definition", "316224000"),
        (member(r#""keep_history":"yes""#), "bad_definition", "`keep_history`"),
        (member(r#""keep_history":true"#), "schema_mismatch", "only a `text` table"),
        (member(r#""bytes_max":0"#), "bad_definition", "`bytes_max`"),
        (member(r#""bytes_max":"1gb""#), "bad_definition", "`bytes_max`"),
        (member(r#""bytes_max":1125899906842625"#), "bad_definition", "1125899906842624"),
        (member(r#""bytes_max":1000"#), "schema_mismatch", "only a `redis` table"),
        (member(r#""eviction":"volatile-lru""#), "schema_mismatch", "only a `redis` table"),
        (member(r#""eviction":"noeviction""#), "bad_definition", "`eviction`"),
        (member(r#""indexes":[]"#), "bad_definition", "`indexes`"),
        (member(r#""indexes":{"A":null}"#), "bad_definition", "\"A\""),
        (member(r#""indexes":{"a":{}}"#), "bad_definition", "`indexes.a`"),
        (member(r#""indexes":{"a":{"unique":true}}"#), "unknown_member", "indexes.a.unique"),
        (index("1"), "bad_definition", "`indexes.a`"),
        (index(""), "schema_mismatch", "`indexes.a.fields`"),
        (index(r#""/x","/x""#), "schema_mismatch", "`indexes.a.fields`"),
        (index(r#""/x","y""#), "bad_pointer", "`indexes.a.fields[1]`"),
        (index(&format!("{:?}", "/*".repeat(65))), "bad_pointer", "`indexes.a.fields[0]`"),
        (group, "bad_definition", "`strategy.group`"),
    ] {
        let problem = parsed(&format!(r#"{{"type":"register",{members}}}"#)).unwrap_err();
        assert_eq!(problem.entry().code, code, "{members}");
        assert!(problem.to_string().contains(place), "{problem}");
    }
    assert_eq!(code(&format!(r#"{{"type":"set",{}}}"#, index(r#""""#))), "schema_mismatch");
    assert_eq!(code(r#"{"type":"document","fields":{"a":{"type":"set"}}}"#), "bad_pointer");
}

#[test]
fn a_schema_is_taken_up_to_each_limit() {
    let parse = |indexes: usize, fields: usize, bytes: usize| {
        let fields: Vec<_> =
            (0..fields).map(|nth| format!("/{nth}{}", "x".repeat(bytes))).collect();
        let indexes =
            (0..indexes).map(|nth| (format!("i{nth}"), serde_json::json!({"fields": fields})));
        let body =
            serde_json::json!({"type": "register", "indexes": indexes.collect::<Map<_, _>>()});
        parsed(&body.to_string()).map(drop).map_err(|problem| problem.entry().code)
    };
    // `{}`, `i0` and `/0` take six bytes.
    let room = (16 << 10) - 6;
    assert_eq!([parse(16, 8, 0), parse(1, 1, room)], [Ok(()); 2]);
    assert_eq!(
        [parse(17, 1, 0), parse(1, 9, 0), parse(1, 1, room + 1)],
        [Err("schema_mismatch"); 3]
    );
}
