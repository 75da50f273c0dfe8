//! These tests check revision trees in two regions: their winners, conflicts, attachments and limits.

use std::sync::Arc;

use tombolo_datatypes::{
    Attachment, Blob, Checkpoint, DataType, DraftAttachment, ItemLimits, JsonText, Operation,
    Revise, Revision, RevisionDraft, RevisionError, RevisionId, RevisionsState, SettleAction, Side,
};
use tombolo_replication::feed::{FeedCursor, FeedFilter};
use tombolo_replication::fork::AttachmentEmbedder;
use tombolo_replication::leader::ItemCommand;
use tombolo_replication::request::ErrorCode;
use tombolo_replication::{Body, Change, Key};
use tombolo_resolvers::ResolverKind;

use super::pair::{Pair, pair, put, summary};

fn new(limits: ItemLimits) -> Pair {
    pair(DataType::Revisions, ResolverKind::Merge, limits)
}

fn id(text: &str) -> RevisionId {
    text.parse().unwrap()
}

fn draft(json: &str) -> RevisionDraft {
    RevisionDraft::new(JsonText::from_checked(json))
}

fn with_file(bytes: &[u8]) -> RevisionDraft {
    let (content_type, digest) = ("image/png".into(), "md5-x".into());
    let file = Attachment { content_type, digest, revpos: 0, data: Blob::new(bytes) };
    RevisionDraft {
        attachments: [("f".into(), DraftAttachment::Inline(file))].into(),
        ..draft("{}")
    }
}

fn revision(path: &str, draft: RevisionDraft) -> Revision {
    RevisionsState::default().replicated(path.split(' ').map(id).collect(), draft).unwrap()
}

fn merge(path: &str, draft: RevisionDraft) -> Operation {
    Revise::Merge(vec![revision(path, draft)]).into()
}

fn bytes(change: &Change) -> usize {
    let Body::Items(items) = &change.body else { unreachable!("a write") };
    items[0].delta.bytes()
}

impl Pair {
    /// Returns the tree, which is the same in both regions.
    fn tree(&self) -> &RevisionsState {
        assert_eq!(self.a.states, self.b.states);
        self.b.states[&self.item].revisions().unwrap()
    }

    fn leaves(&self) -> Vec<String> {
        self.tree().leaves().map(|leaf| leaf.id.to_string()).collect()
    }

    fn file(&self) -> &Attachment {
        &self.tree().winner().unwrap().body.attachments["f"]
    }

    #[track_caller]
    fn refusal(&mut self, operation: impl Into<Operation>) -> ErrorCode {
        let state = self.a.states.get(&self.item).map(|state| &**state);
        let command = ItemCommand::new(self.item.clone(), operation.into());
        ErrorCode::from(&self.a.leader.decide(1, command, &[state]).unwrap_err())
    }

    /// Collects all tombstones, and returns the memory of what is left.
    fn collected_bytes(&self) -> Option<usize> {
        let state = Arc::clone(&self.a.states[&self.item]);
        state.without_tombstones(self.a.leader.applied().into()).map(|it| it.footprint().bytes)
    }
}

#[test]
fn the_winner_is_live_then_deep_then_of_the_highest_hash() {
    let mut pair = new(ItemLimits::default());
    pair.contend(merge("9-z 8-a", draft("{}")), merge("11-z 10-c", RevisionDraft::deletion()));
    pair.contend(merge("10-b 9-a 8-a", draft("{}")), merge("10-a 9-a", draft("{}")));
    assert_eq!(pair.leaves(), ["10-b", "10-a", "9-z", "11-z"]);
    assert_eq!(pair.tree().ancestry(&id("10-a")), ["10-a", "9-a", "8-a"].map(id));
    assert!(pair.tree().leaves_from(&id("9-a")).into_iter().eq(pair.tree().leaves().take(2)));
    for known in ["10-b", "9-a", "8-a 7-a"] {
        assert_eq!(pair.refusal(merge(known, draft(r#"{"a":1}"#))), ErrorCode::AlreadyWritten);
    }
}

#[test]
fn equal_edits_in_two_regions_are_one_revision_and_a_deletion_stays() {
    let mut pair = new(ItemLimits::default());
    for operation in [put("{}"), put(r#"{"a":1}"#), Operation::Delete] {
        pair.contend(operation.clone(), operation);
        assert_eq!((pair.leaves().len(), pair.summary()), (1, vec![]));
    }
    assert_eq!(pair.collected_bytes(), Some(pair.a.states[&pair.item].footprint().bytes));
    let (created, creation) = pair.tree().edit(None, draft("{}")).unwrap();
    pair.at_a(creation.into());
    assert_eq!((created.generation(), pair.leaves()), (4, vec![created.to_string()]));
}

#[test]
fn of_two_edits_of_one_parent_the_leader_takes_the_first() {
    let mut pair = new(ItemLimits::default());
    let mut tree = RevisionsState::default();
    for _ in 0..2 {
        let parent = tree.winner().map(|leaf| leaf.id.clone());
        let [one, other] =
            ["{}", r#"{"a":1}"#].map(|it| tree.edit(parent.as_ref(), draft(it)).unwrap());
        pair.at_a(one.1.into());
        assert_eq!(pair.refusal(other.1), ErrorCode::VersionMismatch);
        tree = pair.tree().clone();
        assert_eq!(tree.edit(parent.as_ref(), draft("{}")), Err(RevisionError::Conflict));
    }
}

#[test]
fn malformed_revisions_are_refused() {
    let longest = format!("1-{}", "a".repeat(128));
    assert_eq!(id(&longest).to_string(), longest);
    for text in
        ["", "1", "1-", "0-a", "+1-a", "a-a", "1-\"", "9007199254740992-a", &(longest + "a")]
    {
        assert_eq!(text.parse::<RevisionId>(), Err(RevisionError::InvalidId), "{text}");
    }
    let tree = RevisionsState::default();
    for path in [vec![], vec![id("3-a"), id("1-a")]] {
        assert_eq!(tree.replicated(path, draft("{}")), Err(RevisionError::InvalidPath));
    }
    let mut stub = draft("{}");
    stub.attachments.insert("f".into(), DraftAttachment::Stub { digest: None });
    assert_eq!(tree.edit(None, stub), Err(RevisionError::MissingStub { name: "f".into() }));
}

#[test]
fn a_settled_conflict_is_ordinary_revisions() {
    let lost = r#"{"a":1}"#;
    let kept = r#"{"a":2}"#;
    for (action, generation, json) in
        [(SettleAction::Dismiss, 1, kept), (SettleAction::Restore, 2, lost)]
    {
        let mut pair = new(ItemLimits::default());
        let loser = RevisionDraft { json: JsonText::from_checked(lost), ..with_file(b"x") };
        pair.contend(merge("1-a", loser), merge("1-b", draft(kept)));
        assert_eq!(pair.summary(), [summary("", Some(lost), Some(kept))]);
        assert_eq!(pair.records()[0].revision(), Some(id("1-a")));
        pair.settle_first(action);
        assert_eq!(pair.records(), []);
        assert!(pair.tree().leaves_from(&id("1-a"))[0].body.is_deleted);
        let winner = pair.tree().leaves_from(&id("1-b"))[0];
        assert_eq!((winner.id.generation(), winner.body.json.as_str()), (generation, json));
        assert_eq!(winner.body.attachments.is_empty(), action == SettleAction::Dismiss);
    }
}

#[test]
fn a_thousand_conflicts_stay_until_a_write_replaces_them() {
    let mut pair = new(ItemLimits::default());
    let file = with_file(&vec![7; 8 << 20]);
    let leaves = (0..=1_000).map(|nth| revision(&format!("2-{nth} 1-a"), file.clone()));
    pair.at_a(Revise::Merge(leaves.collect()).into());
    pair.a.expire_conflicts();
    let change = pair.a.write(&pair.item, put("{}"));
    pair.b.apply(&change);
    // The file counts once, and each leaf with its attachment takes less than 3 KiB.
    assert!(bytes(&change) < 500 && pair.collected_bytes() < Some(11 << 20));
    assert_eq!(pair.records().len(), 1_000);
    pair.at_a(merge("3-x 2-0", RevisionDraft::deletion()));
    assert_eq!(pair.records().len(), 999);
    pair.at_a_conditionally(put("{}"));
    assert_eq!((pair.records().len(), pair.leaves().len()), (0, 1_001));
}

#[test]
fn an_attachment_outlives_a_concurrent_removal_and_is_then_collected() {
    let mut pair = new(ItemLimits::default());
    let photo = vec![7; 1 << 20];
    pair.at_a(merge("1-a", with_file(&photo)));
    pair.contend(put("{}"), Operation::Delete);
    assert_eq!((&**pair.file().data.bytes().unwrap(), pair.file().revpos), (&*photo, 1));
    pair.at_a(Operation::Delete);
    assert!(pair.collected_bytes() < Some(10_000));
    let again = pair.a.write(&pair.item, merge("1-b", with_file(&photo)));
    assert!(bytes(&again) > photo.len(), "other regions may have collected the bytes");
}

#[test]
fn a_repair_brings_lost_bytes_back_whichever_side_has_authority() {
    let mut pair = new(ItemLimits::default());
    pair.at_a(merge("1-a", with_file(&vec![7; 20_000])));
    pair.b.states.clear();
    pair.at_a(put("{}"));
    assert_ne!(pair.a.digest(), pair.b.digest());
    let whole = &*pair.a.states[&pair.item];
    for side in [Some(Side::Ours), Some(Side::Theirs), None] {
        let [mut ours, mut theirs] = [whole, &pair.b.states[&pair.item]].map(Clone::clone);
        ours.reconcile(&mut theirs, |_| side).unwrap();
        assert_eq!([&ours, &theirs], [whole; 2]);
    }
}

#[test]
fn a_reauthored_edit_brings_the_bytes_that_the_peers_have_collected() {
    let mut pair = new(ItemLimits::default());
    pair.at_a(merge("1-a", with_file(&vec![7; 20_000])));
    pair.b.states.clear();
    let mut changes = [(); 2].map(|()| pair.a.write(&pair.item, put("{}")));
    for (bytes_max, are_large) in [(20_000, [false, false]), (30_000, [false, true])] {
        let mut embedder = AttachmentEmbedder::new(bytes_max);
        for change in &mut changes {
            embedder.embed(change, |item| Ok::<_, ()>(pair.a.states.get(item).cloned())).unwrap();
        }
        assert_eq!(changes.each_ref().map(|change| bytes(change) > 20_000), are_large);
        let is_carried = are_large.contains(&true);
        assert_eq!(embedder.incomplete_items().contains(&pair.item), !is_carried);
    }
    for change in &changes {
        pair.b.apply(change);
    }
    assert!(pair.file().data.bytes().is_some());
}

#[test]
fn a_tree_is_limited_in_size_and_stays_deletable() {
    let limits = ItemLimits { value_bytes_max: 8, item_bytes_max: 50_000, ..ItemLimits::default() };
    let mut pair = new(limits);
    let large = |nth: u8, bytes| merge(&format!("1-{nth}"), with_file(&vec![nth; bytes]));
    assert_eq!(pair.refusal(put(r#"{"a":100}"#)), ErrorCode::ValueTooLarge);
    assert_eq!(pair.refusal(large(0, 100_001)), ErrorCode::ValueTooLarge);
    (0..4).for_each(|nth| pair.contend(large(nth, 100_000), large(nth + 4, 100_000)));
    assert_eq!(pair.refusal(large(9, 1)), ErrorCode::ValueTooLarge);
    pair.at_a_conditionally(Operation::Delete);
    assert!(pair.collected_bytes() < Some(20_000));
}

#[test]
fn replaced_attachments_have_a_limit_of_their_own_that_stops_only_new_ones() {
    let defaults = ItemLimits::default();
    let mut pair =
        new(ItemLimits { item_bytes_max: 50_000, memory_bytes_max: 2_050_000, ..defaults });
    let save = |nth: u8| merge(&format!("{}-a {nth}-a", nth + 1), with_file(&vec![nth; 100_000]));
    // The tree's own limit is eight drawings.
    (1..=21).for_each(|nth| pair.at_a(save(nth)));
    assert_eq!(pair.refusal(save(22)), ErrorCode::Overloaded);
    pair.at_a(put(r#"{"title":"plan"}"#));
    pair.at_a(Operation::Delete);

    let state = Arc::clone(&pair.a.states[&pair.item]);
    let collected = state.without_tombstones(pair.a.leader.applied().into());
    let command = ItemCommand::new(pair.item.clone(), save(22));
    assert!(pair.a.leader.decide(1, command, &[collected.as_deref()]).is_ok());
}

#[test]
fn a_few_small_replaced_bodies_stay_until_a_compaction() {
    let mut pair = new(ItemLimits::default());
    let available = |tree: &RevisionsState| -> Vec<_> {
        let ids = tree.ancestry(&tree.winner().unwrap().id);
        ids.iter().filter(|id| tree.body(id).is_some()).map(RevisionId::generation).collect()
    };
    for length in [1, 1, 1, 1, 1, 16 << 10, 1, 1] {
        pair.at_a(put(&format!(r#"{{"a":"{}"}}"#, "x".repeat(length))));
    }
    assert_eq!(available(pair.tree()), [8, 7, 5, 4, 3, 2]);
    pair.at_a(Revise::Compact.into());
    assert_eq!(available(pair.tree()), [8]);
    assert_eq!(pair.refusal(Revise::Compact), ErrorCode::AlreadyWritten);
}

#[test]
fn each_branch_keeps_a_thousand_ids() {
    let mut pair = new(ItemLimits::default());
    let path = |last| (1..=last).rev().map(|it| format!("{it}-a")).collect::<Vec<_>>().join(" ");
    pair.contend(merge(&path(5), draft("{}")), merge("3-b 2-a 1-a", draft("{}")));
    pair.at_a(merge(&path(1_200), draft("{}")));
    assert_eq!(pair.leaves(), ["1200-a", "3-b"]);
    (0..50).for_each(|_| pair.at_a(put("{}")));
    let known = ["1-a", "2-a", "3-a", "250-a", "251-a"].map(|it| pair.tree().contains(&id(it)));
    assert_eq!(known, [true, true, false, false, true]);
    assert_eq!(
        revision(&path(10_001), draft("{}")),
        revision(path(10_001).trim_end_matches(" 1-a"), draft("{}"))
    );
}

#[test]
fn a_checkpoint_has_no_conflict_no_value_and_no_entry_in_the_feed() {
    let mut pair = new(ItemLimits::default());
    let write = |replaces, json: Option<i64>| {
        Operation::from(Revise::Checkpoint { replaces: Some(replaces), json: json.map(Into::into) })
    };
    assert_eq!(pair.refusal(write(0, Some(1))), ErrorCode::WrongValue);
    pair.item.key = Key::new(&Checkpoint::key("ann/", "x")).unwrap();
    assert_eq!(pair.refusal(put("{}")), ErrorCode::WrongValue);
    pair.b.now_ms += 1;
    pair.contend(write(0, Some(1)), write(0, Some(2)));
    assert_eq!(pair.tree().checkpoint(), Some(&Checkpoint { number: 1, json: 2.into() }));
    let state = &pair.a.states[&pair.item];
    assert!(!state.is_contested() && !pair.resolver.resolver().visible(state).exists());
    assert_eq!(pair.refusal(write(0, Some(3))), ErrorCode::VersionMismatch);

    let before = pair.a.leader.applied().clone();
    let filter = FeedFilter::ALL;
    let deletion = pair.a.write(&pair.item, write(1, None));
    assert_eq!(pair.collected_bytes(), None);
    let mut cursor = FeedCursor::new(before.clone(), &filter, pair.a.leader.catalog(), 1, before);
    assert_eq!(cursor.pass(&deletion, None), Ok(true));
    assert_eq!(cursor.finish().changes, []);
}
