//! An operator opens an item in the console, and saves its form while applications go on writing.

use serde_json::json;
use tombolo_harness::{HttpClient, escaped};

use crate::support::{
    Distance, LocalCluster, LocalRegion, RespClient, eventually, home_at, item, listen_for_redis,
};

/// A form with its inputs, as the page had them.
struct OpenForm<'a> {
    region: &'a LocalRegion,
    html: String,
}

fn page(region: &LocalRegion, target: &str) -> String {
    region.call_admin("GET", &format!("/console/{target}")).text()
}

fn attribute(tag: &str, name: &str) -> Option<String> {
    let value = tag.split_once(&format!(" {name}=\""))?.1.split('"').next()?;
    Some(value.replace("&#34;", "\"").replace("&#38;", "&").replace("&amp;", "&"))
}

impl<'a> OpenForm<'a> {
    /// The first form of `page` that contains `mark`.
    fn find(region: &'a LocalRegion, page: &str, mark: &str) -> Self {
        let mut forms =
            page.split("<form").skip(1).map(|rest| rest.split("</form>").next().unwrap());
        let form = forms.find(|form| form.contains(mark)).unwrap_or_else(|| panic!("{page}"));
        Self { region, html: form.to_owned() }
    }

    fn open(region: &'a LocalRegion, table: &str, key: &str, mark: &str) -> Self {
        Self::find(region, &page(region, &format!("items/item?table={table}&key={key}")), mark)
    }

    #[track_caller]
    fn submit(&self, typed: &[(&str, &str)], status: u16) -> String {
        let mut fields: Vec<_> =
            typed.iter().map(|(name, text)| format!("{name}={}", escaped(text))).collect();
        for tag in self.html.split("<input").skip(1).map(|rest| rest.split('>').next().unwrap()) {
            let value = attribute(tag, "value").unwrap_or_default();
            fields.push(format!("{}={}", attribute(tag, "name").unwrap(), escaped(&value)));
        }
        let target = format!("/console/{}", attribute(&self.html, "action").unwrap());
        let origin = self.region.admin_url();
        let headers = [("Content-Type", "application/x-www-form-urlencoded"), ("Origin", &*origin)];
        let reply = HttpClient::new(self.region.admin)
            .send("POST", &target, &headers, fields.join("&").as_bytes())
            .unwrap();
        assert_eq!(reply.status, status, "{}", reply.text());
        reply.text()
    }
}

const EDITOR: &str = "id=\"edit\"";

#[test]
fn saving_an_item_keeps_its_deadline_or_its_lack_of_one() {
    let cluster = LocalCluster::start_alone(&|_| {});
    let a = cluster.at("a");
    for (table, before, after) in [
        ("register", json!({"user": "ann"}), json!({"user": "bob"})),
        ("document", json!({"user": "ann"}), json!({"user": "bob"})),
        ("set", json!([1]), json!([2])),
        ("flag", json!(true), json!(false)),
    ] {
        a.define_as(table, &json!({"type": table, "ttl_ms": 60_000}));
        for ttl in ["3600000", "none"] {
            let target = item(table, ttl);
            let first = a.call("PUT", &format!("{target}?ttl_ms={ttl}"), Some(&before)).expect(201);
            let value = ("value", &*after.to_string());
            OpenForm::open(a, table, ttl, EDITOR).submit(&[value], 303);
            assert_eq!(a.value(table, ttl), after);
            assert_eq!(a.get(&target)["expires_at"], first["expires_at"], "{table}");
            let typed = [value, ("ttl_ms", "1 May 2099 9:00"), ("zone", "0:120")];
            OpenForm::open(a, table, ttl, EDITOR).submit(&typed, 303);
            assert_eq!(a.get(&target)["expires_at"], "2099-05-01T07:00:00.000Z", "{table}");
        }
    }
    a.call("PUT", "/v1/tables/flag/items/k?ttl_ms=1&expires_at_ms=1", Some(&json!(true)))
        .expect(400);
}

#[test]
fn a_save_keeps_what_others_wrote_meanwhile() {
    let cluster = LocalCluster::start_alone(&|_| {});
    let a = cluster.at("a");
    a.define_as("issues", &json!({"type": "document", "fields": {"/votes": {"type": "counter"}}}));
    a.put("issues", "k", json!({"title": "a", "votes": 7}));
    let form = OpenForm::open(a, "issues", "k", EDITOR);
    a.put("issues", "k", json!({"title": "theirs", "votes": 9, "new": 1}));
    let typed = [("value", r#"{"title":"mine","votes":8}"#)];
    let refused = form.submit(&typed, 412);
    assert!(refused.contains("has changed /title too"), "{refused}");
    a.put("issues", "k", json!({"title": "theirs", "votes": 10, "new": 1}));
    OpenForm::find(a, &refused, EDITOR).submit(&typed, 303);
    assert_eq!(a.value("issues", "k"), json!({"title": "mine", "votes": 11, "new": 1}));

    a.define("notes", "text");
    a.put("notes", "k", "😀 one\ntwo\r\nthree four");
    let form = OpenForm::open(a, "notes", "k", EDITOR);
    a.put("notes", "k", "😀 one\ntwo 😀\r\nthree four");
    form.submit(&[("value", "😀 one more\r\ntwo\r\nthree")], 303);
    assert_eq!(a.value("notes", "k"), "😀 one more\ntwo 😀\r\nthree");

    a.put("notes", "long", "x".repeat(600_000));
    let long = page(a, "items/item?table=notes&key=long");
    assert!(long.contains("too large to edit") && long.contains("100.0 kB are not shown"));
}

#[test]
fn redis_keys_are_edited_at_their_home_one_element_at_a_time() {
    let cluster = LocalCluster::start_with(Distance::None, &listen_for_redis);
    let [a, b, _] = cluster.all();
    a.define_with("redis-0", "redis", &home_at("a", "async"));
    let mut redis = RespClient::to(a);
    eventually("the home takes writes", || redis.ask("SET text one EX 3600") == "OK");
    redis.set_up("HSET h f 1 g 1; EXPIREAT h 4000000000; RPUSH l x y x; ZADD z 0.1 m; SADD s p q");
    redis.set_up("SETBIT bits 0 1; SETBIT low 7 1; SETRANGE long 600000 x");
    cluster.converge();
    let open = |key, mark| OpenForm::open(b, "redis-0", key, mark);

    let field = open("h", ">f<");
    assert_eq!(redis.ask("HSET h g 2"), "0");
    field.submit(&[("edit", "set"), ("element", "mine")], 303);
    field.submit(&[("edit", "remove")], 412);
    open("h", "id=\"add\"").submit(&[("edit", "add"), ("name", "g")], 412);
    open("l", ">2<").submit(&[("edit", "remove")], 303);
    open("l", "id=\"add\"").submit(&[("edit", "prepend"), ("element", "w")], 303);
    open("z", ">m<").submit(&[("edit", "set"), ("element", "many")], 422);
    open("z", ">m<").submit(&[("edit", "set"), ("element", "2.5")], 303);
    open("s", ">p<").submit(&[("edit", "remove")], 303);
    open("text", EDITOR).submit(&[("value", "two")], 303);
    let values = ["h", "l", "z", "s", "text"].map(|key| a.value("redis-0", key));
    assert_eq!(
        json!(values),
        json!([{"f": "mine", "g": "2"}, ["w", "x", "y"], {"m": 2.5}, ["q"], "two"])
    );
    assert_eq!(redis.ask("EXPIRETIME h; PERSIST text"), "4000000000; 1");
    assert!(b.call_admin("GET", "/v1/audit").text().contains("key=z action=set"));

    for (key, shown) in [("bits", "\\x80"), ("low", "\\x01"), ("long", "Truncated")] {
        let html = page(b, &format!("items/item?table=redis-0&key={key}"));
        assert!(html.contains(shown) && !html.contains("<textarea") && html.len() < 100_000);
    }
    let rest = a.call_admin("GET", "/v1/tables/redis-0/redis-key?key=h&from=g").expect(200);
    assert_eq!([&rest["start"], &rest["length"]], [1, 2]);
}
