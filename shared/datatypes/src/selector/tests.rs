//! These tests apply each operator to one document, and reach each limit.

use serde_json::{Value, json};

use super::*;

fn judge(selector: &str, value: &str) -> Result<bool, TooCostly> {
    Selector::parse(selector).unwrap().matches(value, &mut Steps::default())
}

#[test]
fn each_operator_accepts_and_rejects() {
    let document = json!({"n": 7, "s": "pear", "list": [1, 2], "map": {"a.b": null}, "$": {}});
    let matches = |selector: &Value| judge(&selector.to_string(), &document.to_string());
    for (accepting, rejecting) in [
        (json!({}), json!({"n": 7, "s": "plum"})),
        (json!({"n": 7.0, "\\$": {}}), json!({"map": {}})),
        (json!({"map.a\\.b": null, "list.1": 2}), json!({"map": {"a.b": null}})),
        (json!({"n": {"$gt": true, "$lt": "", "$gte": 7, "$lte": 7}}), json!({"n": {"$gt": 7}})),
        (json!({"list": {"$eq": [1, 2], "$lt": [1, 2, 0]}}), json!({"list": 1})),
        (json!({"n": {"$ne": 1}}), json!({"none": {"$ne": 1}})),
        (json!({"$not": {"n": 1}}), json!({"$not": {"none": 1}})),
        (json!({"none": {"$exists": false}}), json!({"n": {"$exists": false}})),
        (json!({"$or": [{"none": 1}, {"n": 7}]}), json!({"$and": [{"none": 1}, {"n": 7}]})),
        (json!({"$nor": [{"n": 1}]}), json!({"$nor": [{"n": 1}, {"n": 7}]})),
        (json!({"list": {"$in": ["x", 9, 2]}}), json!({"n": {"$nin": [9, 8, 7]}})),
        (json!({"list": {"$all": [2, 1]}}), json!({"list": {"$all": [2, 3]}})),
        (json!({"list": {"$size": 2, "$type": "array"}}), json!({"s": {"$size": 4}})),
        (json!({"n": {"$mod": [4, 3]}}), json!({"n": {"$mod": [4, 0]}})),
        (json!({"s": {"$regex": "(?i)^P.a"}}), json!({"n": {"$regex": "7"}})),
        (json!({"s": {"$beginsWith": "pe"}}), json!({"s": {"$beginsWith": "ea"}})),
        (json!({"list": {"$elemMatch": {"$gt": 1}}}), json!({"list": {"$allMatch": {"$gt": 1}}})),
        (
            json!({"map": {"$keyMapMatch": {"$eq": "a.b"}}}),
            json!({"map": {"$keyMapMatch": {"$eq": "a"}}}),
        ),
    ] {
        assert_eq!(matches(&accepting), Ok(true), "{accepting}");
        assert_eq!(matches(&rejecting), Ok(false), "{rejecting}");
    }
}

#[test]
fn values_compare_as_in_indexes() {
    let values = r#"null false true -1e999 -0 0.0 9007199254740992 9007199254740993 "" "a" "\u0061" "a!" "a\"" "é"
        [] [1] [1.0,2] [[]] {} {"a":1,"b":[]} {"b":[],"\u0061":1e0} {"a":2} {"a!":0}"#;
    for value in values.split_whitespace().map(JsonText::from_checked) {
        for operand in values.split_whitespace().map(JsonText::from_checked) {
            let holds =
                |operator| judge(&format!(r#"{{"{operator}":{operand:?}}}"#), value.as_str());
            let is_equal = value.is_equivalent(&operand);
            let is_less = !is_equal && value.cmp_value(&operand).is_lt();
            assert_eq!(holds("$eq"), Ok(is_equal), "{value:?} {operand:?}");
            assert_eq!(holds("$lt"), Ok(is_less), "{value:?} {operand:?}");
        }
    }
}

#[test]
fn couchdb_compares_doubles_and_takes_any_type_name() {
    let text = r#"{"$eq":9007199254740992,"$not":{"$type":"integer"}}"#;
    let selector = Selector::for_couchdb(JsonText::from_checked(text)).unwrap();
    assert_eq!(selector.matches("9007199254740993", &mut Steps::default()), Ok(true));
}

#[test]
fn a_malformed_or_oversized_selector_is_refused() {
    let refusal = |text: &str| Selector::parse(text).unwrap_err().to_string();
    let too_deep = format!(r#"more than 32 levels at "{}""#, "/a".repeat(32));
    for (selector, cause) in [
        (json!([]), "expected a JSON object at the top level"),
        (json!({"a/b": {"$near": 1}}), r#"invalid operator $near at "/a~1b/$near""#),
        (json!({"a": {"$mod": [0, 0]}}), "bad argument for operator $mod"),
        (json!({"$or": [{"a": 1}, 2]}), r#"expected an object at "/$or/1""#),
        (json!({"$type": "integer"}), "expected one of null, boolean"),
        (json!({"a": {"$regex": "(a{99}){99}"}}), r#"size limit at "/a/$regex""#),
        ((0..33).fold(json!(1), |inner, _| json!({"a": inner})), &too_deep),
        (
            json!({"$or": vec![json!({"a": 1}); 1_000]}),
            r#"1000 fields and operators at "/$or/999/a""#,
        ),
        (json!({"$or": vec![json!({}); 1_000]}), "more than 1000 fields"),
        (json!({".".repeat(4_000): 1}), "more than 4000 names"),
        (json!({"$or": vec![json!({"a": {"$regex": ""}}); 17]}), "more than 16 patterns"),
        (json!({"a": {"$regex": "()".repeat(129)}}), "too many capturing groups"),
        (json!({"a": "x".repeat(32 << 10)}), "more than 32768 bytes at line 1, column 32769"),
    ] {
        let reason = refusal(&selector.to_string());
        assert!(reason.contains(cause), "{reason}");
    }
    assert_eq!(refusal("{\n\"é\":1,\"é\":2}"), r#"duplicate field "é" at line 2, column 7"#);
}

#[test]
fn every_operator_pays_for_a_large_value() {
    let long = "1".repeat(10_000);
    let value = format!(r#"{{"s":"{long}","n":{long},"l":[{long}],"o":{{"a":{long}}}}}"#);
    for (term, place) in [
        (json!({"s": "x"}), "/s"),
        (json!({"n": 1}), "/n"),
        (json!({"l": []}), "/l"),
        (json!({"o": {"$eq": {"b": 1}}}), "/o/$eq"),
        (json!({"s": {"$in": ["x"]}}), "/s/$in"),
        (json!({"s": {"$regex": "x+"}}), "/s/$regex"),
        (json!({"s": {"$beginsWith": "x"}}), "/s/$beginsWith"),
        (json!({"l": {"$all": [null]}}), "/l/$all"),
        (json!({"l": {"$size": 2}}), "/l/$size"),
        (json!({"l": {"$elemMatch": {"$lt": 0}}}), "/l/$elemMatch/$lt"),
        (json!({"o": {"$keyMapMatch": {"$eq": "b"}}}), "/o/$keyMapMatch"),
    ] {
        let selector = Selector::parse(&json!({"$or": vec![term; 16]}).to_string()).unwrap();
        let error = selector.matches(&value, &mut Steps::with_item_max(20_000)).unwrap_err();
        assert!(error.place.ends_with(&format!("{place}\"")), "{error:?}");
    }
}

fn finds(pattern: &str, text: &str) -> bool {
    judge(&json!({"$regex": pattern}).to_string(), &json!(text).to_string()).unwrap()
}

#[test]
fn a_search_ignores_case_in_all_scripts() {
    for (pattern, text) in [
        ("(?i)éloïse", "Éloïse"),
        ("(?i)^ÖZLEM$", "Özlem"),
        ("^(?i)ольга", "Ольга К."),
        ("(?i)straße", "HAUPTSTRASSE 1"),
        ("(?i)STRASSE", "Hauptstraẞe"),
        ("(?i)οδός$", "ΟΔΌΣ"),
        (r"(?i)\x63af\ é\.", "CAF É."),
        (r"(?i)\xe9\u3000\f\v", "É\u{3000}\x0c\x0b"),
        ("(?i)özlem|éloïse", "ÉLOÏSE"),
        ("(?i)^[А-Я]+ +к", "ольга К."),
    ] {
        assert!(finds(pattern, text), "{pattern} in {text}");
        assert!(!finds(&pattern.replace("(?i)", ""), text), "{pattern} in {text}");
    }
    assert!(!finds("(?i)eloise", "Éloïse") && !finds("(?i)a(?-i)é", "AÉ"));
}

#[test]
fn a_search_takes_dotted_and_dotless_i_for_one_letter() {
    let spellings = ["izmir", "İzmir", "İZMİR", "IZMIR", "ızmır"];
    for typed in spellings {
        for form in ["(?i)#", "(?i)^#", "^(?i)#$", "(?i)^(?:#|van)$", r"(?i)(?P<city>#)\s*"] {
            let pattern = form.replace('#', typed);
            for stored in spellings {
                assert!(finds(&pattern, stored), "{pattern} in {stored}");
                assert_eq!(finds(&pattern.replace("(?i)", ""), stored), typed == stored);
            }
        }
    }
    // Most programs lower `İ` to `i` and a combining dot.
    for lowered in ["i\u{307}zmir", "I\u{307}ZMI\u{307}R"] {
        assert!(finds("(?i)^İzmir$", lowered) && finds("(?i)^izmir$", lowered));
        assert!(finds(&format!("(?i)^{lowered}$"), "İzmir") && finds("(?i)\u{307}z", lowered));
    }
    assert!(finds("(?i)ali$", "ALİ") && !finds("(?i)^zubr$", "z\u{307}ubr"));
}

#[test]
fn a_regular_expression_finds_every_case_of_its_letters() {
    for (pattern, text) in [
        ("(?i)^şişli|x", "ŞİŞLİ"),
        ("(?i)^ığdır+$", "IĞDIR"),
        ("(?i)^[a-zçğıöşü]+$", "ÇEŞMELİ"),
        ("(?i)^[]i]{2}[[:digit:]]-i-$", "]İ7-İ-"),
        (r"(?i)\b{start}a[^,]\[i\s(?s:i)", "ab[İ İ"),
        ("(?i)straße|x", "STRAẞE"),
        ("(?i)^5 k+ s$", "5 \u{212a} ſ"),
        ("(?i)οδός|x", "ΟΔΌΣ"),
    ] {
        assert!(finds(pattern, text), "{pattern} in {text}");
    }
}

#[test]
fn ranges_and_negated_classes_gain_no_letters() {
    for pattern in [r"(?i)^\w$", "(?i)^[a-z]$", "(?i)^[a-i]$", "(?i)^[i-k]$", "(?i)(?-i)i"] {
        assert!(finds(pattern, "i") && !finds(pattern, "İ") && !finds(pattern, "ı"), "{pattern}");
    }
    assert!(finds("(?i)^[^i]$", "İ") && !finds("(?i)^[ı-ž]$", "z"));
}

#[test]
fn plain_text_matches_what_its_regular_expression_would() {
    let pieces = ["", "^", "$", "(?i)", "a", "B", r"\.", r"\$", r"\\", r"\<", r"\n", "]", "}", "."];
    let texts = ["", "a", "A", "ab", "Ba", "a.", "$", "a$", "\\", "a\n", "<", "]}", "a]"];
    for number in 0..pieces.len().pow(3) {
        let digits = (0..3).map(|place| number / pieces.len().pow(place) % pieces.len());
        let pattern: String = digits.map(|digit| pieces[digit]).collect();
        let regex = regex_lite::Regex::new(&pattern).unwrap();
        let selector = Selector::parse(&json!({"$regex": pattern}).to_string()).unwrap();
        for text in texts {
            let found = selector.matches(&json!(text).to_string(), &mut Steps::default());
            assert_eq!(found, Ok(regex.is_match(text)), "{pattern} in {text:?}");
        }
    }
}

#[test]
fn no_string_is_too_costly_for_plain_text_but_its_page_pays() {
    let pattern = format!("(?i){}b", "é\\.".repeat(200));
    let selector =
        Selector::parse(&json!({"$or": vec![json!({"$regex": pattern}); 16]}).to_string());
    let mut steps = Steps::with_item_max(100);
    let value = json!("É.\n".repeat(2_000)).to_string();
    let selector = selector.unwrap();
    assert_eq!(selector.matches(&value, &mut steps), Ok(false));
    assert!(steps.spent() > 16 * value.len());

    let mut strict = Steps::strict(2 * value.len());
    assert!(selector.matches(&value, &mut strict).is_err() && strict.spent() < 4 * value.len());
}
