//! These tests apply each operator to one document.

use serde_json::json;

use super::*;

#[test]
fn each_operator_accepts_and_rejects() {
    let document = json!({"n": 7, "s": "pear", "list": [1, 2], "map": {"a.b": null}, "$": {}});
    let matches = |selector: &Value| Selector::parse(selector).unwrap().matches(&document);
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
fn a_malformed_or_oversized_selector_is_refused() {
    for (selector, cause) in [
        (json!([]), "expected a JSON object"),
        (json!({"a": {"$near": 1}}), "invalid operator $near"),
        (json!({"a": {"$mod": [0, 0]}}), "bad argument for operator $mod"),
        (json!({"a": {"$regex": "(a{99}){99}"}}), "size limit"),
        ((0..33).fold(json!(1), |inner, _| json!({"a": inner})), "more than 32 levels"),
        (json!({"$or": vec![json!({"a": 1}); 1_000]}), "more than 1000 fields"),
        (json!({"$or": vec![json!({"a": {"$regex": ""}}); 17]}), "more than 16 patterns"),
    ] {
        let reason = Selector::parse(&selector).unwrap_err().reason;
        assert!(reason.contains(cause), "{reason}");
    }
}

#[test]
fn a_costly_selector_names_the_document() {
    let selector = Selector::parse(&json!({"text": {"$regex": "a{500}b"}})).unwrap();
    let error = selector.matches(&json!({"_id": "long", "text": "a".repeat(1 << 20)})).unwrap_err();
    assert_eq!(error.reason, r#"The selector exceeds 20000000 steps on document "long""#);
}
