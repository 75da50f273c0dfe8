//! These tests elect another Raft leader at each step of a global claim, and update and delete its item meanwhile.
//!
//! No key is granted twice, a refusal writes nothing, and a refused claim never wins later.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use tombolo_causality::Session;
use tombolo_datatypes::{ItemState, Operation};
use tombolo_region::{Client, ClientContext, Region};
use tombolo_replication::idempotency::{IdempotencyKeyHash, IdempotentRequest, RequestHash};
use tombolo_replication::leader::Condition;
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ErrorCode, ItemWrite, Ttl, WriteOptions};
use tombolo_replication::{ItemKey, Key};
use tombolo_resolvers::{ResolverKind, VisibleValue};

use crate::network::RegionIndex;
use crate::test_cluster::{Cluster, TABLE};

/// The users who claim. Each writes its own number.
const ANN: u8 = 1;
const BOB: u8 = 2;
const CY: u8 = 3;
/// The value of an update.
const UPDATED: u8 = 10;

/// A claim may be undecided while the regions elect a leader, or dial each other again.
const ATTEMPTS: usize = 10;

type Answer = Result<(), ErrorCode>;
const REFUSED: Answer = Err(ErrorCode::VersionMismatch);

/// The step of a claim at which its leader was cut off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    RecordingTerm,
    Reading,
    /// Only the leader holds the claim.
    Writing,
    /// Another region holds it too.
    Confirming,
    Answered,
}

fn entry(key: &str, operation: Operation) -> ItemWrite {
    let key = Key::new(key).unwrap();
    ItemWrite { table: TABLE.to_owned(), key, operation, condition: None, ttl: Ttl::Unnamed }
}

fn put(key: &str, value: u8) -> ItemWrite {
    entry(key, Operation::Put(i64::from(value).into()))
}

async fn send(region: Region, writes: Vec<ItemWrite>, options: WriteOptions) -> Answer {
    let mut context = ClientContext::new(Hop::First, Session::new());
    let written = Client::new(&region, &mut context).write(&writes, &options).await;
    written.map(drop).map_err(|error| error.failure().code)
}

fn write(cluster: &Cluster, at: RegionIndex, writes: Vec<ItemWrite>) {
    let sent = send(cluster.regions[at].clone(), writes, WriteOptions::default());
    assert_eq!(cluster.run_all([(at, sent)]), [Ok(())]);
}

/// Returns one attempt of a user's claim. All attempts have the same idempotency key.
fn attempt(region: &Region, key: &str, user: u8) -> impl Future<Output = Answer> + use<> {
    let mut name = [user; 16];
    name[..key.len()].copy_from_slice(key.as_bytes());
    let request = IdempotentRequest { key: IdempotencyKeyHash(name), hash: RequestHash(name) };
    let mut options = WriteOptions { identity: Some(request.into()), ..WriteOptions::default() };
    options.guarantees.is_global = true;
    let claim = ItemWrite { condition: Some(Condition::Absent), ..put(key, user) };
    send(region.clone(), vec![claim], options)
}

/// Starts an attempt, and returns the place of its answer.
fn begin(cluster: &Cluster, at: RegionIndex, key: &str, user: u8) -> Rc<RefCell<Option<Answer>>> {
    let answer = Rc::new(RefCell::new(None));
    let place = Rc::clone(&answer);
    let attempt = attempt(&cluster.regions[at], key, user);
    cluster.spawn(at, async move {
        let answer = attempt.await;
        place.replace(Some(answer));
    });
    answer
}

/// Retries a claim until it is granted or refused.
fn claim(cluster: &Cluster, at: RegionIndex, key: &str, user: u8) -> Answer {
    for _ in 0..ATTEMPTS {
        let answer = cluster.run_all([(at, attempt(&cluster.regions[at], key, user))]).remove(0);
        if answer.is_ok() || answer == REFUSED {
            return answer;
        }
        cluster.wait(1_000);
    }
    panic!("region {at} does not decide the claim of user {user} on {key}");
}

fn state(region: &Region, key: &str) -> Option<Arc<ItemState>> {
    let view = region.data().view();
    let table = view.catalog().by_name(TABLE).unwrap().id;
    view.get(&ItemKey { table, key: Key::new(key).unwrap() }).unwrap()
}

#[track_caller]
fn assert_value(cluster: &Cluster, key: &str, expected: Option<u8>) {
    for region in &cluster.regions {
        let state = state(region, key).unwrap();
        let visible = ResolverKind::LastWriteWins.resolver().visible(&state);
        let value = visible.value().map(VisibleValue::to_json);
        assert_eq!(value, expected.map(|it| i64::from(it).into()), "{key} in {}", region.name());
    }
}

/// Returns the leader among `regions`, if all of them name the same one.
fn leader_among(cluster: &Cluster, regions: &[RegionIndex]) -> Option<RegionIndex> {
    let named = |at: &RegionIndex| cluster.regions[*at].cluster().catalog_order().leadership();
    let leadership =
        named(&regions[0]).filter(|it| regions.iter().all(|at| named(at) == Some(*it)))?;
    regions.iter().copied().find(|at| cluster.regions[*at].name() == leadership.leader)
}

fn await_leader(cluster: &Cluster, regions: &[RegionIndex]) -> RegionIndex {
    cluster.wait_until(|cluster| leader_among(cluster, regions).is_some());
    leader_among(cluster, regions).unwrap()
}

fn others(of: RegionIndex) -> Vec<RegionIndex> {
    (0..3).filter(|at| *at != of).collect()
}

/// Cuts `leader` off, repairs all other links, and returns the next leader.
fn depose(cluster: &Cluster, leader: RegionIndex) -> RegionIndex {
    cluster.set_cuts(|from, to| from == leader && to != leader);
    await_leader(cluster, &others(leader))
}

fn heal(cluster: &Cluster) {
    cluster.set_cuts(|_, _| false);
    cluster.wait_until(|cluster| cluster.is_linked() && cluster.has_converged());
}

/// Lets `leader` write a claim that no other region gets.
fn strand_claim(cluster: &Cluster, leader: RegionIndex, key: &str, user: u8) {
    // An earlier claim records the term, so that this one begins with its read.
    assert_eq!(claim(cluster, leader, &format!("earlier-{user}"), user), Ok(()));
    let answer = begin(cluster, leader, key, user);
    cluster.wait(5);
    for to in others(leader) {
        cluster.wire.with(|state| state.network.cut(leader, to));
    }
    cluster.wait_until(|_| answer.borrow().is_some());
    assert_eq!(*answer.borrow(), Some(Err(ErrorCode::WriteConcernUnmet)));
}

/// Ann claims three keys, and her leader is cut off `after_ms`. It then updates one and deletes one, while Bob
/// claims them from the next leader. Returns the step at which each of Ann's claims was.
fn elect_during_claims(cluster: &Cluster, leader: RegionIndex, after_ms: u64) -> [Step; 3] {
    let keys = ["kept", "updated", "deleted"];
    let answers = keys.map(|key| begin(cluster, leader, key, ANN));
    cluster.wait(after_ms);
    let next = depose(cluster, leader);
    cluster.wait_until(|_| answers.iter().all(|answer| answer.borrow().is_some()));
    let holds = |at: RegionIndex, key| state(&cluster.regions[at], key).is_some();
    let has_term = !cluster.regions[leader].data().view().catalog().claim_terms().is_empty();
    let steps = [0, 1, 2].map(|nth| match keys[nth] {
        _ if *answers[nth].borrow() == Some(Ok(())) => Step::Answered,
        key if others(leader).into_iter().any(|at| holds(at, key)) => Step::Confirming,
        key if holds(leader, key) => Step::Writing,
        _ if has_term => Step::Reading,
        _ => Step::RecordingTerm,
    });
    if holds(leader, "updated") {
        write(cluster, leader, vec![put("updated", UPDATED)]);
    }
    if holds(leader, "deleted") {
        write(cluster, leader, vec![entry("deleted", Operation::Delete)]);
    }

    // One failover gives a definite answer.
    let has_ann_won = steps.map(|step| step >= Step::Confirming);
    for (key, has_ann_won) in keys.into_iter().zip(has_ann_won) {
        let expected = if has_ann_won { REFUSED } else { Ok(()) };
        assert_eq!(claim(cluster, next, key, BOB), expected, "{key} after {after_ms} ms");
    }
    heal(cluster);
    let values_of_ann = [Some(ANN), Some(UPDATED), None];
    for ((key, has_ann_won), value) in keys.into_iter().zip(has_ann_won).zip(values_of_ann) {
        let version = || state(&cluster.regions[next], key).unwrap().context().clone();
        let before = version();
        let expected = if has_ann_won { Ok(()) } else { REFUSED };
        assert_eq!(claim(cluster, next, key, ANN), expected, "{key} after {after_ms} ms");
        assert_eq!(version(), before, "a retry has written {key}");
        let has_written = |at: RegionIndex| before.get(&cluster.regions[at].replica()) > 0;
        assert_eq!(
            others(leader).into_iter().any(has_written),
            !has_ann_won,
            "a refusal has written {key}"
        );
        assert_value(cluster, key, if has_ann_won { value } else { Some(BOB) });
    }
    steps
}

#[test]
fn an_election_at_each_step_of_a_claim_leaves_one_winner_and_its_later_writes() {
    let mut elections: [BTreeMap<Step, usize>; 3] = Default::default();
    let mut after_ms = 0;
    while !elections.iter().all(|of_key| of_key.contains_key(&Step::Answered)) {
        assert!(after_ms < 5_000, "the claims are never answered: {elections:?}");
        let cluster = Cluster::start(3, 1);
        let leader = await_leader(&cluster, &[0, 1, 2]);
        let steps = elect_during_claims(&cluster, leader, after_ms);
        for (of_key, step) in elections.iter_mut().zip(steps) {
            *of_key.entry(step).or_default() += 1;
        }
        // No step is shorter than the way to the nearest peer.
        let delay_us = |to| cluster.wire.with(|state| state.network.delay_us(leader, to));
        after_ms += others(leader).into_iter().map(delay_us).min().unwrap() * 3 / 4_000;
    }
    assert_eq!(
        elections.each_ref().map(BTreeMap::len),
        [5; 3],
        "a step had no election: {elections:?}"
    );
}

#[test]
fn a_taken_key_is_undecided_while_the_leader_of_a_later_term_is_silent() {
    let cluster = Cluster::start(3, 1);
    let first = await_leader(&cluster, &[0, 1, 2]);
    strand_claim(&cluster, first, "name", ANN);
    let second = depose(&cluster, first);
    strand_claim(&cluster, second, "name", BOB);
    let third = depose(&cluster, second);
    cluster.wait_until(|cluster| state(&cluster.regions[third], "name").is_some());

    // A refusal would confirm Ann's claim, which Bob's outranks.
    assert_eq!(claim(&cluster, third, "free", CY), Ok(()));
    for user in [ANN, BOB, CY] {
        let answers = cluster.run_all([(third, attempt(&cluster.regions[third], "name", user))]);
        assert_eq!(answers, [Err(ErrorCode::ClaimUndecided)]);
    }
    cluster.set_cuts(|_, _| false);
    let answers = [ANN, BOB, CY].map(|user| claim(&cluster, third, "name", user));
    assert_eq!(answers, [REFUSED, Ok(()), REFUSED]);
    heal(&cluster);
    assert_value(&cluster, "name", Some(BOB));
}

#[test]
fn a_leader_hears_the_leader_of_an_earlier_term_around_a_cut_link() {
    let cluster = Cluster::start(3, 1);
    let first = await_leader(&cluster, &[0, 1, 2]);
    strand_claim(&cluster, first, "name", ANN);
    let second = depose(&cluster, first);
    strand_claim(&cluster, second, "name", BOB);
    let third = depose(&cluster, second);
    cluster.wait_until(|cluster| state(&cluster.regions[third], "name").is_some());

    cluster.set_cuts(|from, to| (from, to) == (second, third));
    assert_eq!(claim(&cluster, third, "name", CY), REFUSED);
}

#[test]
fn a_claimed_name_lends_its_rank_to_no_other_item_of_a_transaction() {
    let cluster = Cluster::start(3, 1);
    assert_eq!(claim(&cluster, 0, "name", ANN), Ok(()));
    heal(&cluster);
    cluster.set_cuts(|from, to| from == 2 && to != 2);
    write(&cluster, 0, vec![put("name", ANN), put("profile", ANN)]);
    cluster.wait(3_000);
    write(&cluster, 2, vec![put("profile", UPDATED)]);
    heal(&cluster);
    assert_value(&cluster, "profile", Some(UPDATED));
    for region in &cluster.regions {
        assert!(state(region, "name").unwrap().latest_stamp().unwrap().epoch().claim > 0);
    }
}
