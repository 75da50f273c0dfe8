//! A leader records its term before it claims, and a claim's rank stays with its own item.

use super::*;
use crate::ClaimTerm;
use crate::fixtures::founding;
use crate::fork::{ForkedReplica, Reauthorer};

/// Returns leaders of the newest protocol that know one table of registers.
fn cluster() -> ([Leader; 2], TableId) {
    let mut leaders = ["a", "b"].map(leader);
    let defined = define(&mut leaders[0], "t", DataType::Register);
    for leader in &mut leaders {
        leader.apply(&defined, no_state).unwrap();
        let mut catalog = Catalog::clone(leader.catalog());
        catalog.upgrade(ClaimTerm::PROTOCOL_MIN);
        leader.replace_catalog(Arc::new(catalog));
    }
    (leaders, TableId(defined.dot))
}

/// Drafts the record of `raft_term` in `leader`, while the region `raft_leader` leads.
fn draft(leader: &Leader, raft_leader: &str, raft_term: u32) -> CatalogDraft {
    let stream = ClaimTerm::stream_of(replica(raft_leader));
    let command = CatalogCommand::ClaimTerm(raft_term);
    leader.draft(1, stream, &VersionVector::new(), &founding(&["a", "b"]), command).unwrap()
}

/// Lets the leader `at` record `raft_term`, and all apply that. Returns the recorded term.
fn record(leaders: &mut [Leader; 2], at: usize, raft_term: u32) -> u32 {
    let CatalogDraft::Change(change) = draft(&leaders[at], ["a", "b"][at], raft_term) else {
        panic!("no change");
    };
    for leader in &mut *leaders {
        leader.apply(&change, no_state).unwrap();
    }
    leaders[at].catalog().claim_term_of(leaders[at].replica(), raft_term).unwrap()
}

fn claim(table: TableId, term: u32) -> WriteCommand {
    WriteCommand { claim: term, ..command(table, "name", put("1")).into() }
}

fn term_of(state: &ItemState) -> u32 {
    state.latest_stamp().unwrap().epoch().claim
}

#[test]
fn only_the_raft_leader_records_a_term_and_each_is_later_than_the_last() {
    let (mut leaders, _) = cluster();
    assert_eq!(draft(&leaders[0], "b", 7), CatalogDraft::Unchanged(None));
    assert_eq!(record(&mut leaders, 0, 7), 7);
    assert_eq!(draft(&leaders[0], "a", 7), CatalogDraft::Unchanged(None));
    assert_eq!(record(&mut leaders, 1, 2), 8);
}

#[test]
fn a_later_record_fences_the_claims_of_earlier_terms() {
    let (mut leaders, table) = cluster();
    assert!(leaders[0].is_claim_fenced(&claim(table, 3)));
    record(&mut leaders, 0, 3);
    let are_fenced = [0, 2, 3].map(|term| leaders[0].is_claim_fenced(&claim(table, term)));
    assert_eq!(are_fenced, [false, true, false]);
    record(&mut leaders, 1, 4);
    assert!(leaders[0].is_claim_fenced(&claim(table, 3)));
    assert!(!leader("of-an-old-cluster").is_claim_fenced(&claim(table, 3)));
}

#[test]
fn a_cluster_that_records_terms_rewrites_no_claim() {
    let ([mut a, _], table) = cluster();
    let found = a.decide(1, claim(table, 1), &[None]).unwrap().items.remove(0);
    assert_eq!(a.rewrite_claim(1, (&found.item, &found.state), 2), Ok(None));
}

#[test]
fn a_transaction_leaves_each_item_its_rank_also_after_a_fork() {
    let ([mut a, mut b], table) = cluster();
    let claimed = a.decide(1_000, claim(table, 3), &[None]).unwrap();
    let ahead = a.decide(9_000_000, command(table, "profile", put("1")), &[None]).unwrap();
    let states = [&claimed, &ahead].map(|decided| &decided.items[0].state);
    let items = ["name", "profile"].map(|key| command(table, key, put("2")));
    let both = WriteCommand { items: items.into_iter().collect(), ..WriteCommand::default() };
    let written = a.decide(2_000, both, &states.map(|state| Some(&**state))).unwrap();
    assert_eq!([0, 1].map(|at| term_of(&written.items[at].state)), [3, 0]);
    assert!(written.change.stamp > ahead.change.stamp);
    assert_eq!(written.change.protocol_min(), ClaimTerm::PROTOCOL_MIN);

    let common = ahead.change.dot.seq;
    let successor = crate::fixtures::replica_id("a", 99);
    let forked = ForkedReplica { common, successor, has_full_history: true };
    let recovered = Reauthorer::new([(a.replica(), forked)]).reauthor(&written.change).unwrap();
    b.apply(&claimed.change, no_state).unwrap();
    b.apply(&ahead.change, no_state).unwrap();
    for change in [&written.change, &recovered.change] {
        let state = |item: &ItemKey| {
            let at = usize::from(item.key.as_str() == "profile");
            Ok::<_, Infallible>(Some(Arc::clone(states[at])))
        };
        let applied = b.apply(change, state).unwrap();
        assert_eq!([0, 1].map(|at| term_of(&applied.states[at].1)), [3, 0]);
    }
}

#[test]
fn the_attempt_of_the_items_term_answers_a_retry_after_an_update() {
    let (mut leaders, table) = cluster();
    let key = IdempotencyKeyHash([1; 16]);
    let request = RequestIdentity::from(IdempotentRequest { key, hash: RequestHash([1; 16]) });
    // The clock of the later leader is behind.
    let [earlier, later] = [(0, 1, 20_000), (1, 2, 10_000)].map(|(at, raft_term, now_ms)| {
        let term = record(&mut leaders, at, raft_term);
        let attempt = WriteCommand { request: Some(request), ..claim(table, term) };
        leaders[at].decide(now_ms, attempt, &[None]).unwrap()
    });
    let b = &mut leaders[1];
    let update = command(table, "name", put("2"));
    let updated = b.decide(11_000, update, &[Some(&later.items[0].state)]).unwrap();
    let lookup = ledger_of([&earlier.change, &later.change]);
    let first = b.repeated(&request, &lookup).unwrap().unwrap();
    assert_eq!(b.winning_attempt(first, &lookup, &updated.items[0].state).dot, later.change.dot);
}
