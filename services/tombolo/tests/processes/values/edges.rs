//! Tests depth, length, member names and white space at and just beyond their limits.

use super::{in_path, refused, send, text_of, value_text, with_tables};
use crate::support::{Distance, LocalCluster};

const VALUE_BYTES_MAX: usize = 1 << 20;
/// The size overhead of a set element.
const ELEMENT_BYTES: usize = 24;
const DEPTH_MAX: usize = 64;

fn nested(depth: usize, inner: &str) -> String {
    let arrays = depth / 2;
    let objects = depth - depth / 2;
    let open = "{\"x\":".repeat(objects) + &"[".repeat(arrays);
    open + inner + &"]".repeat(arrays) + &"}".repeat(objects)
}

#[test]
fn a_depth_of_64_comes_back_and_65_is_refused() {
    let cluster = with_tables(&[("notes", "register"), ("tags", "set")]);
    let [a, b, _] = cluster.all();
    for (key, inner) in [("empty", ""), ("full", "1")] {
        let deepest = nested(DEPTH_MAX, inner);
        send(a, "PUT", &in_path("notes", key), deepest.as_bytes()).expect(201);
        cluster.converge();
        assert_eq!(value_text(b, &in_path("notes", key)), deepest);
    }
    let expected = (400, "malformed_json");
    let deeper = nested(DEPTH_MAX + 1, "1");
    refused(a, "PUT", &in_path("notes", "empty"), deeper.as_bytes(), expected);
    refused(a, "PUT", &in_path("tags", "k"), deeper.as_bytes(), expected);
    let patch = format!("{{\"add\":[{}]}}", nested(DEPTH_MAX - 1, "1"));
    refused(a, "PATCH", &in_path("tags", "k"), patch.as_bytes(), expected);
    // The body's depth is allowed, but the value is not a valid element.
    let patch = format!("{{\"add\":[{}]}}", nested(DEPTH_MAX - 2, "1"));
    refused(a, "PATCH", &in_path("tags", "k"), patch.as_bytes(), (400, "bad_patch"));
    let bottomless = "[".repeat(VALUE_BYTES_MAX);
    refused(a, "PUT", &in_path("notes", "empty"), bottomless.as_bytes(), expected);
    assert_eq!(value_text(a, &in_path("notes", "empty")), nested(DEPTH_MAX, ""));
    assert_eq!(cluster.converge().items, 2);
}

#[test]
fn a_value_of_exactly_1_mib_comes_back_and_one_byte_more_is_refused() {
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.items.item_bytes_max = VALUE_BYTES_MAX;
    });
    let [a, _, c] = cluster.all();
    a.define("notes", "register");
    a.define("tags", "set");
    let text = |bytes: usize| format!("\"{}\"", "x".repeat(bytes - 2));
    let expected = (413, "value_too_large");

    let longest = text(VALUE_BYTES_MAX);
    send(a, "PUT", &in_path("notes", "k"), longest.as_bytes()).expect(201);
    refused(a, "PUT", &in_path("notes", "k"), text(VALUE_BYTES_MAX + 1).as_bytes(), expected);

    // A set's size is the sum of its elements' sizes. The request body has the same limit as a value.
    let element = text(VALUE_BYTES_MAX - ELEMENT_BYTES);
    let heavier = text(VALUE_BYTES_MAX - ELEMENT_BYTES + 1);
    for (key, method, around) in
        [("put", "PUT", ["[", "]"]), ("patch", "PATCH", ["{\"add\":[", "]}"])]
    {
        let with = |element: &str| around.join(element);
        refused(a, method, &in_path("tags", key), with(&heavier).as_bytes(), expected);
        assert!(send(a, method, &in_path("tags", key), with(&element).as_bytes()).status < 300);
        refused(a, "PATCH", &in_path("tags", key), b"{\"add\":[1]}", expected);
        let short = with("\"x\"");
        let padded = |bytes: usize| short.clone() + &" ".repeat(bytes - short.len());
        let path = in_path("tags", "padded");
        assert!(send(a, method, &path, padded(VALUE_BYTES_MAX).as_bytes()).status < 300);
        refused(a, method, &path, padded(VALUE_BYTES_MAX + 1).as_bytes(), expected);
    }
    cluster.converge();
    assert!(value_text(c, &in_path("notes", "k")) == longest);
    for key in ["put", "patch"] {
        assert!(value_text(c, &in_path("tags", key)) == format!("[{element}]"), "{key}");
    }
    assert_eq!(value_text(c, &in_path("tags", "padded")), "[\"x\"]");
}

#[test]
fn duplicate_member_names_are_refused_at_any_depth() {
    let cluster = with_tables(&[("notes", "register"), ("tags", "set"), ("lit", "flag")]);
    let a = cluster.at("a");
    let expected = (400, "malformed_json");
    for twice in ["{\"x\":1,\"x\":1}", "[{\"x\":{\"\\u0061\":1,\"a\":2}}]", "{\"\":1,\"\":2}"] {
        refused(a, "PUT", &in_path("notes", "k"), twice.as_bytes(), expected);
    }
    refused(a, "PATCH", &in_path("tags", "k"), b"{\"add\":[1],\"add\":[2]}", expected);
    refused(a, "PATCH", &in_path("lit", "k"), b"{\"enable\":true,\"enable\":true}", expected);
    let kept = "{\"x\":{\"a\":1},\"A\":{\"a\":1},\"\":[{\"a\":1},{\"a\":2}]}";
    let put = send(a, "PUT", &in_path("notes", "k"), kept.as_bytes());
    assert_eq!((put.status, value_text(a, &in_path("notes", "k"))), (201, kept.to_owned()));
    assert_eq!(cluster.converge().items, 1);
}

#[test]
fn only_white_space_is_removed_from_a_value() {
    let cluster = with_tables(&[("notes", "register"), ("tags", "set")]);
    let a = cluster.at("a");
    let spaced = " {\t\"b\" : [ 1.0 ,\r\n \"\\u00e9\\/ x\" ] , \"a\" :null } ";
    send(a, "PUT", &in_path("notes", "k"), spaced.as_bytes()).expect(201);
    let compact = "{\"b\":[1.0,\"\\u00e9\\/ x\"],\"a\":null}";
    assert_eq!(value_text(a, &in_path("notes", "k")), compact);
    // Escapes and number spellings do not distinguish elements.
    let same = "{\"add\":[ \"\\u00e9\" , \"é\", \"\\/\", \"/\", null, true, false, -0, 0 ]}";
    let patched = send(a, "PATCH", &in_path("tags", "k"), same.as_bytes());
    assert_eq!(patched.status, 200);
    assert_eq!(text_of(&patched), "[null,false,true,-0,\"/\",\"é\"]");
}
