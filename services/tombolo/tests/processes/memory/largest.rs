//! These requests are the largest of their kinds that the default limits allow.
//!
//! Some are long, such as a push of 64 MiB. Others are short and become large, such as a gzip of 16 MiB of one letter.

use std::sync::LazyLock;

use super::request::LongRequest;
use crate::support::{LocalRegion, RawEditor};

const MIB: usize = 1 << 20;
/// The length of a string that leaves room for the JSON around it within the limit of a value.
const STRING_BYTES: usize = MIB - 100;
const ATTACHMENT_BYTES: usize = 16 * MIB;
const TEXT_BYTES: usize = 8 * MIB - 4096;
/// The id of the items that the reads name.
const STORED: usize = 0;

pub(super) struct RequestKind {
    pub(super) name: &'static str,
    /// Builds the request. Writes with different ids name different items.
    pub(super) build: fn(usize) -> LongRequest,
}

const fn kind(name: &'static str, build: fn(usize) -> LongRequest) -> RequestKind {
    RequestKind { name, build }
}

pub(super) const KINDS: &[RequestKind] = &[
    kind("PUT of a register", put_register),
    kind("PUT of a set", put_set),
    kind("PUT of a wide document", put_wide_document),
    kind("PUT of long paths", put_long_paths),
    kind("batch of long values", |id| write_long_values("batch", id)),
    kind("batch of wide documents", |id| write_documents("batch", id, 450)),
    kind("batch on one set", add_to_stored_set),
    kind("transaction of long values", |id| write_long_values("transactions", id)),
    kind("transaction of wide documents", |id| write_documents("transactions", id, 200)),
    kind("GET of a set", |_| get("/v1/tables/sets/items/0", MIB / 2)),
    kind("GET of a text", |_| get("/v1/tables/texts/items/0", TEXT_BYTES)),
    kind("read of many items", read_many),
    kind("scan", |_| get("/v1/tables/registers/items?limit=1000", 3 * MIB)),
    kind("page of the feed", |_| get("/v1/changes?table=registers&limit=1000", STRING_BYTES)),
    kind("long arguments", |_| probe_set(15, &"x".repeat(MIB))),
    kind("many arguments", |_| probe_set(409_000, "x")),
    kind("MSET", mset),
    kind("SADD", sadd),
    kind("MULTI of many commands", |id| multi(120_000, |_| format!("INCR {id}"))),
    kind("MULTI of SETRANGE", |id| multi(7, |nth| format!("SETRANGE {id}-{nth} {} x", MIB - 1))),
    kind("MGET", |_| read_strings(&format!("MGET{}", " string-0-0".repeat(31)))),
    kind("pipeline of GET", |_| read_strings(&"GET string-0-0\n".repeat(31))),
    kind("script", script),
    kind("push of long documents", |id| push(id, 63, STRING_BYTES)),
    kind("push of many documents", |id| push(id, 100_000, 630)),
    kind("attachment", put_attachment),
    kind("gzip attachment", put_gzip_attachment),
    kind("GET of an attachment", |_| get("/couch/files/0/file", ATTACHMENT_BYTES)),
    kind("_bulk_get", bulk_get),
    kind("_revs_diff", revs_diff),
    kind("Yjs update", edit_text),
    kind("Yjs sync", |_| LongRequest::yjs("texts/0".into(), vec![0, 0]).answered_with(TEXT_BYTES)),
];

/// Creates the tables, and the items that the reads name.
pub(super) fn store_large_items(region: &LocalRegion) {
    region.define("registers", "register");
    region.define("sets", "set");
    region.define("documents", "document");
    region.define("texts", "text");
    region.define("notes", "revisions");
    region.define("files", "revisions");
    let registers = (0..4).map(|id| write_long_values("batch", id));
    let others = [put_set, mset, put_attachment, edit_text].map(|build| build(STORED));
    for request in registers.chain(others) {
        request.send_until_served(region, "the first write");
    }
}

fn joined(count: usize, separator: &str, part: impl Fn(usize) -> String) -> String {
    (0..count).map(part).collect::<Vec<_>>().join(separator)
}

fn string(bytes: usize) -> String {
    format!("\"{}\"", "x".repeat(bytes))
}

fn object(fields: usize) -> String {
    format!("{{{}}}", joined(fields, ",", |nth| format!(r#""{nth:x}":1"#)))
}

fn get(path: &str, answer_bytes_min: usize) -> LongRequest {
    LongRequest::json(&format!("GET {path}"), "").answered_with(answer_bytes_min)
}

fn put(table: &str, id: usize, value: &str) -> LongRequest {
    LongRequest::json(&format!("PUT /v1/tables/{table}/items/{id}"), value)
}

fn put_register(id: usize) -> LongRequest {
    put("registers", id, &string(MIB - 2))
}

fn put_set(id: usize) -> LongRequest {
    put("sets", id, &format!("[{}]", joined(165_000, ",", |nth| nth.to_string())))
}

fn put_wide_document(id: usize) -> LongRequest {
    put("documents", id, &object(111_000))
}

/// The path of each field repeats the long name above it.
fn put_long_paths(id: usize) -> LongRequest {
    put("documents", id, &format!("{{{}:{}}}", string(7_000), object(1_000)))
}

fn writes(call: &str, count: usize, entry: impl Fn(usize) -> String) -> LongRequest {
    let body = format!(r#"{{"writes":[{}]}}"#, joined(count, ",", entry));
    LongRequest::json(&format!("POST /v1/{call}"), &body)
}

fn write_long_values(call: &str, id: usize) -> LongRequest {
    let value = string(STRING_BYTES);
    writes(call, 4, |nth| format!(r#"{{"table":"registers","key":"{id}-{nth}","put":{value}}}"#))
}

fn write_documents(call: &str, id: usize, fields: usize) -> LongRequest {
    let value = object(fields);
    writes(call, 1_000, |nth| {
        format!(r#"{{"table":"documents","key":"{id}-{nth}","put":{value}}}"#)
    })
}

fn add_to_stored_set(_: usize) -> LongRequest {
    writes("batch", 1_000, |nth| {
        format!(r#"{{"table":"sets","key":"0","patch":{{"add":["{nth}"]}}}}"#)
    })
}

fn read_many(_: usize) -> LongRequest {
    let read = |nth| format!(r#"{{"table":"registers","key":"{}-{}"}}"#, nth / 4, nth % 4);
    let body = format!(r#"{{"reads":[{}]}}"#, joined(15, ",", read));
    LongRequest::json("POST /v1/reads", &body).answered_with(15 * STRING_BYTES)
}

fn probe_set(members: usize, member: &str) -> LongRequest {
    LongRequest::redis(&format!("SMISMEMBER none{}", format!(" {member}").repeat(members)))
}

fn mset(id: usize) -> LongRequest {
    let pairs = joined(7, " ", |nth| format!("string-{id}-{nth} {}", "x".repeat(MIB)));
    LongRequest::redis(&format!("MSET {pairs}"))
}

fn sadd(id: usize) -> LongRequest {
    LongRequest::redis(&format!("SADD set-{id} {}", joined(300_000, " ", |nth| nth.to_string())))
}

fn multi(count: usize, command: impl Fn(usize) -> String) -> LongRequest {
    LongRequest::redis(&format!("MULTI\n{}\nEXEC", joined(count, "\n", command)))
}

fn read_strings(commands: &str) -> LongRequest {
    LongRequest::redis(commands).answered_with(31 * MIB)
}

fn script(_: usize) -> LongRequest {
    let source = "local all = {} for nth = 1, 26 do all[nth] = nth .. ARGV[1] end return all";
    let command = format!("EVAL {} 0 {}", source.replace(' ', "\t"), "x".repeat(MIB));
    LongRequest::redis(&command).answered_with(26 * MIB)
}

fn push(id: usize, documents: usize, bytes: usize) -> LongRequest {
    let value = string(bytes);
    let documents = joined(documents, ",", |nth| format!(r#"{{"_id":"{id}-{nth}","v":{value}}}"#));
    LongRequest::json("POST /couch/notes/_bulk_docs", &format!(r#"{{"docs":[{documents}]}}"#))
}

fn put_attachment(id: usize) -> LongRequest {
    LongRequest::http(
        &format!("PUT /couch/files/{id}/file"),
        "text/plain",
        &vec![b'x'; ATTACHMENT_BYTES],
    )
}

fn put_gzip_attachment(id: usize) -> LongRequest {
    const GZIP_HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0];
    const CRC: u32 = 0x3a7a_e8ff;
    static DEFLATED: LazyLock<Vec<u8>> =
        LazyLock::new(|| miniz_oxide::deflate::compress_to_vec(&vec![b'x'; ATTACHMENT_BYTES], 1));
    let document = r#"{"_attachments":{"file":{"content_type":"text/plain","follows":true,"encoding":"gzip"}}}"#;
    let head =
        format!("--part\r\nContent-Type: application/json\r\n\r\n{document}\r\n--part\r\n\r\n");
    let length = u32::try_from(ATTACHMENT_BYTES).unwrap().to_le_bytes();
    let body =
        [head.as_bytes(), &GZIP_HEADER, &DEFLATED, &CRC.to_le_bytes(), &length, b"\r\n--part--"];
    LongRequest::http(
        &format!("PUT /couch/files/{id}"),
        "multipart/related; boundary=part",
        &body.concat(),
    )
}

fn bulk_get(_: usize) -> LongRequest {
    let body = r#"{"docs":[{"id":"0"},{"id":"0"}]}"#;
    LongRequest::json("POST /couch/files/_bulk_get?attachments=true", body)
        .answered_with(2 * ATTACHMENT_BYTES)
}

fn revs_diff(_: usize) -> LongRequest {
    let body = format!(r#"{{"none":[{}"1-a"]}}"#, r#""1-a","#.repeat(699_000));
    LongRequest::json("POST /couch/notes/_revs_diff", &body)
}

fn edit_text(id: usize) -> LongRequest {
    let update = RawEditor::insertion(1, &"x".repeat(TEXT_BYTES));
    LongRequest::yjs(format!("texts/{id}"), update).answered_with(TEXT_BYTES)
}
