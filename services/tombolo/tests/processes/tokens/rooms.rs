//! A token decides which rooms an editor may watch or edit, and for how long.

use serde_json::json;

use super::{issue, revoke, start_alone};
use crate::support::RawEditor;

#[test]
fn a_reader_watches_its_own_rooms_until_it_is_revoked() {
    let cluster = start_alone(&|_| {});
    let a = cluster.at("a");
    a.define("docs", "text");
    let token = issue(a, &json!({"name": "ann", "scopes": ["read"], "key_prefix": "ann/"}));
    assert_eq!(RawEditor::connect(a, "docs/ann/k", None).err(), Some(401));
    assert_eq!(RawEditor::connect(a, "docs/bob/k", Some(&token)).err(), Some(403));

    let mut reader = RawEditor::connect(a, "docs/ann%2Fk", Some(&token)).unwrap();
    reader.send(RawEditor::DIFFERENCE, &RawEditor::insertion(1, "a"));
    reader.send(RawEditor::UPDATE, &RawEditor::insertion(2, "b"));
    assert_eq!(reader.receive(RawEditor::DENIAL), b"The token may only read this document");
    assert_eq!(reader.document(), [0, 0]);
    let mut writer = RawEditor::join(a, "docs/ann/k");
    writer.send(RawEditor::UPDATE, &RawEditor::insertion(3, "c"));
    assert_eq!(reader.receive(RawEditor::UPDATE), RawEditor::insertion(3, "c"));

    revoke(a, &token);
    assert!(reader.closed().starts_with("4401 "));
}
