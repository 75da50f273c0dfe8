//! An editor watches the rooms that some grant reads, and edits those that one also writes.

use super::{KEYS, READABLE, WRITABLE, issue_to_ann};
use crate::support::{RawEditor, eventually, item};
use crate::tokens::start_alone;

#[test]
fn a_room_is_read_only_unless_a_grant_writes_its_key() {
    let cluster = start_alone(&|_| {});
    let a = cluster.at("a");
    a.define("docs", "text");
    let token = issue_to_ann(a);
    for key in KEYS {
        let editor = RawEditor::connect(a, &format!("docs/{key}"), Some(&token));
        let mut provider = RawEditor::provider(a).unwrap();
        let named =
            |kind: &[u8]| [&[u8::try_from(key.len()).unwrap()], key.as_bytes(), kind].concat();
        provider.send(&named(&[2, 0]), token.as_bytes());
        if !READABLE.contains(&key) {
            assert_eq!(editor.err(), Some(403));
            // Hocuspocus calls this message "permission denied".
            provider.receive(&named(&[2, 1]));
            continue;
        }
        let role = provider.receive(&named(&[2, 2]));
        provider.send(&named(RawEditor::UPDATE), &RawEditor::insertion(1, "a"));
        provider.send(&named(RawEditor::VECTOR), &[0]);
        provider.receive(&named(RawEditor::DIFFERENCE));
        let mut editor = editor.unwrap();
        editor.send(RawEditor::DIFFERENCE, &[0, 0]);
        editor.send(RawEditor::UPDATE, &RawEditor::insertion(2, "b"));
        if WRITABLE.contains(&key) {
            assert_eq!(role, b"read-write");
            eventually("both edits are stored", || {
                a.call("GET", &item("docs", key), None).text().contains("\"ab\"")
            });
        } else {
            assert_eq!(role, b"readonly");
            editor.receive(RawEditor::DENIAL);
            assert_eq!(editor.document(), [0, 0]);
        }
    }
}
