//! Regions that write an expired document merge as they do for a new one.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tombolo_datatypes::Fields;

use super::*;

const FIELDS: &str = r#"{"/n":{"type":"counter"},"/a/n":{"type":"counter"},"/s":{"type":"set"},
    "/m":{"type":"register","resolver":"max"}}"#;
const OLD: &str = r#"{"a":{"n":100,"old":1},"m":100,"n":100,"s":[100]}"#;
/// Patches and whole values. `N` stands for a number.
const WRITES: [&str; 9] = [
    r#"{"increment":{"/n":N}}"#,
    r#"{"increment":{"/a/n":N}}"#,
    r#"{"add":{"/s":[N]}}"#,
    r#"{"merge":{"m":N}}"#,
    r#"{"merge":{"a":{"x":{"N":N}}}}"#,
    r#"{"merge":{"a":N}}"#,
    r#"{"unset":["/a","/s"]}"#,
    r#"PUT {"a":{"n":N},"s":[N]}"#,
    r#"PUT {"N":N,"n":N}"#,
];

fn carts() -> TableShape {
    let fields = Fields::parse(FIELDS).unwrap();
    let schema = Arc::new(crate::Schema { fields, ..crate::Schema::default() });
    TableShape { schema, ..shape(DataType::Document) }
}

/// Returns regions with a document of the first one, which expires at 100 ms.
fn with_old_cart() -> [Site; 3] {
    let mut all = sites(&carts());
    all[0].write(90, put(OLD), Ttl::After(10)).unwrap();
    exchange(&mut all);
    all
}

fn operation(text: &str) -> Operation {
    text.strip_prefix("PUT ").map_or_else(|| Operation::Patch(JsonText::from_checked(text)), put)
}

fn add(site: &mut Site, clock_ms: u64, by: i64) {
    let patch = operation(&format!(r#"{{"increment":{{"/n":{by}}}}}"#));
    site.write(clock_ms, patch, Ttl::After(900)).unwrap();
}

/// Lets the first region agree on a horizon. The others have yet to hear of it.
fn collect(all: &mut [Site; 3]) {
    exchange(all);
    all[0].agree(all[0].leader.applied().clone(), Some(100));
    all[0].sweep();
}

/// Returns the value and the number of conflicts on which all regions agree.
fn merged(all: &mut [Site; 3]) -> (String, usize) {
    laws::check(&carts(), all).unwrap();
    let value = all[0].shows(500).map(|(value, _)| value).unwrap_or_default();
    (value, ResolverKind::Merge.resolver().conflict_count(all[0].state.as_ref().unwrap()))
}

#[test]
fn two_new_starts_merge() {
    let mut all = with_old_cart();
    add(&mut all[0], 110, 1);
    add(&mut all[1], 120, 2);
    assert_eq!(merged(&mut all), (r#"{"n":3}"#.to_owned(), 0));
}

#[test]
fn a_late_write_to_the_old_document_brings_no_old_count_back() {
    let mut all = with_old_cart();
    add(&mut all[0], 99, 4);
    add(&mut all[0], 130, 8);
    add(&mut all[1], 110, 1);
    add(&mut all[2], 120, 2);
    assert_eq!(merged(&mut all), (r#"{"n":3}"#.to_owned(), 1));
    collect(&mut all);
    add(&mut all[0], 140, 16);
    assert_eq!(merged(&mut all), (r#"{"n":19}"#.to_owned(), 1));
}

#[test]
fn an_explicit_deletion_hides_a_concurrent_new_start() {
    let mut all = with_old_cart();
    all[0].write(99, Operation::Delete, Ttl::Unnamed).unwrap();
    add(&mut all[1], 110, 1);
    assert_eq!(merged(&mut all), (String::new(), 1));
}

#[test]
fn a_document_may_expire_twice_while_the_regions_are_apart() {
    let mut all = with_old_cart();
    all[0].write(110, put(OLD), Ttl::After(10)).unwrap();
    add(&mut all[0], 130, 1);
    add(&mut all[1], 110, 2);
    assert_eq!(merged(&mut all), (r#"{"n":3}"#.to_owned(), 0));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(37), failure_persistence: None, ..ProptestConfig::default() })]

    /// After two horizons, only the first region has collected the old document.
    #[test]
    fn an_expired_document_merges_like_a_new_one(
        horizons in 0..3,
        steps in prop::collection::vec((0..WRITES.len() + 4, 0..3_usize, 0..3_usize), 0..16),
    ) {
        let mut expired = with_old_cart();
        for _ in 0..horizons {
            collect(&mut expired);
        }
        prop_assert_eq!(expired[0].state.is_none(), horizons == 2);
        let [found, expected] = [expired, sites(&carts())].map(|mut all| {
            let mut answers = Vec::new();
            for (clock_ms, &(kind, at, other)) in (110..).zip(&steps) {
                if let Some(write) = WRITES.get(kind) {
                    let write = operation(&write.replace('N', &other.to_string()));
                    answers.push(all[at].write(clock_ms, write, Ttl::Unnamed));
                } else if kind == WRITES.len() {
                    collect(&mut all);
                } else {
                    let log = all[other].log.clone();
                    all[at].receive(&log, usize::MAX);
                }
            }
            all[2].write(200, operation(r#"{"merge":{"last":1}}"#), Ttl::Unnamed).unwrap();
            (answers, merged(&mut all))
        });
        prop_assert_eq!(found, expected);
    }

    #[test]
    fn expiries_commute_with_deletions_settlements_and_collection(
        steps in prop::collection::vec((0..10_u8, 0..3_usize, any::<u8>(), any::<u8>()), 1..40),
    ) {
        let mut all = laws::run(with_old_cart(), &carts(), &steps, 100);
        laws::check(&carts(), &mut all)?;
    }
}
