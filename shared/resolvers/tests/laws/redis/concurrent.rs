//! Each rule for concurrent writes to a Redis key has an example here.

use tombolo_datatypes::{DataType, Operation, SettleAction, Settlement, VisibleValue};
use tombolo_resolvers::ResolverKind;

use super::{bit_of, drafted, open};
use crate::history::{Region, region};

/// Two regions with one clock, which starts at 1000 and advances by 1 before each change.
struct Pair([Region; 2]);

/// Both regions know `before`. Then the first runs `earlier` and the second `later`. Commas separate changes.
fn race(before: &str, earlier: &str, later: &str) -> Pair {
    let pair = Pair([0, 1].map(|nth| region(nth, DataType::Redis, ResolverKind::Merge)));
    pair.then(before, "").then(earlier, later)
}

impl Pair {
    fn then(mut self, earlier: &str, later: &str) -> Self {
        for (at, scripts) in [earlier, later].into_iter().enumerate() {
            for script in scripts.split_terminator(", ") {
                self.0.iter_mut().for_each(|region| region.wall_ms += 1);
                let operation = operation(&self.0[at], script);
                self.0[at].operate(operation, false).unwrap();
            }
        }
        let [one, other] = &mut self.0;
        one.pull(&other.log);
        other.pull(&one.log);
        assert_eq!(one.state, other.state);
        self
    }

    /// Checks the bits that are 1, and that there is no conflict.
    #[track_caller]
    fn has_ones(self, expected: &[usize]) -> Self {
        let draft = open(&self.0[0].state, 0);
        let offsets = 0..8 * draft.string_parts().bytes();
        assert_eq!(offsets.filter(|offset| bit_of(&draft, *offset)).collect::<Vec<_>>(), expected);
        assert!(!self.0[0].state.is_contested());
        self
    }

    /// Checks the count of a HyperLogLog, and that there is no conflict.
    #[track_caller]
    fn counts(self, expected: i64) {
        assert_eq!(
            open(&self.0[0].state, 0).string_parts().hyperloglog().unwrap().count(),
            expected
        );
        assert!(!self.0[0].state.is_contested());
    }

    /// Checks the value, the deadline and the open conflicts.
    #[track_caller]
    fn shows(self, expected: &str) -> Self {
        let resolver = ResolverKind::Merge.resolver();
        let state = &self.0[0].state;
        let mut parts = vec![text(resolver.visible(state).value())];
        parts.extend(resolver.deadline(state).map(|at_ms| format!("until {at_ms}")));
        let lost = resolver.open_conflicts(state).into_iter();
        parts.extend(lost.map(|it| format!("over {}", text(it.lost.value))));
        assert_eq!(parts.join(" "), expected);
        self
    }
}

fn operation(region: &Region, script: &str) -> Operation {
    let action = match script {
        "dismiss" => SettleAction::Dismiss,
        "restore" => SettleAction::Restore,
        "undo" => SettleAction::Undo,
        "evict" => return Operation::eviction(),
        "expire early" => return Operation::early_expiry(region.wall_ms),
        _ => return drafted(region, script).into_operation().unwrap(),
    };
    let conflicts = ResolverKind::Merge.resolver().all_conflicts(&region.state);
    let element = conflicts[0].element.cloned();
    let dot = conflicts[0].lost.written.dot;
    Operation::Settle(Settlement { element, dot, action })
}

fn text(value: Option<VisibleValue<'_>>) -> String {
    let Some(value) = value else { return "nil".to_owned() };
    let json = value.to_json().as_str().replace('"', "");
    json.split_once("value:").unwrap().1.strip_suffix('}').unwrap().to_owned()
}

#[test]
fn an_eviction_leaves_exactly_the_concurrent_writes() {
    race("SET a", "SET b", "evict").shows("b");
    race("SET 5, INCR 1", "INCR 2", "evict").shows("2");
    race("HSET f 1; EXPIRE 50", "HSET g 2", "evict").shows("{g:2} until 1051");
    race("SET a", "EXPIRE 50", "evict").shows("nil");
    race("", "SET a", "SET b").then("evict", "evict").shows("nil");
}

#[test]
fn an_early_expiry_spares_a_key_that_loses_its_deadline_meanwhile() {
    for (before, write, expected) in [
        ("SET a; EXPIRE 50", "PERSIST", "a"),
        ("SET a; EXPIRE 50", "SET b", "b"),
        ("INCR 2; EXPIRE 50", "PERSIST", "2"),
        ("INCR 2; EXPIRE 50", "DEL, INCR 3", "3"),
        ("HSET f 1; EXPIRE 50", "PERSIST, HSET g 2", "{f:1,g:2}"),
        ("HSET f 1; EXPIRE 50", "DEL; HSET g 2", "{g:2}"),
    ] {
        for pair in [race(before, write, "expire early"), race(before, "expire early", write)] {
            assert!(!pair.shows(expected).0[0].state.is_evicted(), "{before}, {write}");
        }
    }
}

#[test]
fn an_early_expiry_takes_the_earlier_writes_to_elements_with_it() {
    let before = "HSET f 1; EXPIRE 50";
    let pair = race(before, "HSET g 2", "expire early").shows("{f:1,g:2} until 1003");
    assert!(pair.0[0].state.is_evicted());
    assert_eq!(pair.0[0].state.key_size(1).bytes, 0);
    let pair = race(before, "expire early", "HSET g 2").shows("{f:1,g:2} until 1051");
    assert!(!pair.0[0].state.is_evicted());
}

#[test]
fn the_later_set_wins() {
    race("", "SET a", "SET a").shows("a");
    let pair = race("", "SET a", "SET b").shows("b over a");
    pair.then("restore", "")
        .shows("a")
        .then("", "undo")
        .shows("b over a")
        .then("dismiss", "")
        .shows("b");
}

#[test]
fn increments_add() {
    race("SET 10", "INCR 1, INCR 0.1", "INCR 0.2").shows("11.3");
    race("HSET f 10", "HINCR f 1", "HINCR f -3").shows("{f:8}");
    race("ZADD m 10", "ZINCR m 1", "ZINCR m 0.5").shows("{m:11.5}");
}

#[test]
fn an_increment_of_a_merged_score_gives_the_score_of_its_reply() {
    let pair = race("", "ZINCR m 0.1", "ZINCR m 0.2").shows("{m:0.30000000000000004}");
    pair.then("ZINCR m -0.30000000000000004", "").shows("{m:0}");
}

#[test]
fn the_increments_that_a_set_has_not_seen_add_to_it() {
    race("INCR 5", "INCR 1", "SET 100").shows("101");
    race("", "SET 0; INCR 1", "SET 0, INCR 2").shows("3");
    let Pair([mut one, _]) = race("INCR 5", "INCR 1", "SET x").shows("x over 1");
    assert!(one.operate(operation(&one, "restore"), false).is_none());
}

#[test]
fn the_later_of_set_and_del_wins() {
    race("SET a", "SET b", "DEL").shows("nil over b").then("INCR 1", "").shows("1 over b");
    race("SET a", "DEL", "SET b").shows("b");
}

#[test]
fn a_del_still_wins_after_the_next_value_has_expired() {
    race("SET a", "SET 100", "DEL, SET c; EXPIRE 1, INCR 1").shows("1 over 100");
}

#[test]
fn a_del_removes_only_what_it_saw() {
    race("INCR 5", "INCR 1", "DEL").shows("1");
    race("HSET f a; HINCR g 5", "HINCR g 1, HSET h b", "DEL").shows("{g:1,h:b}");
}

#[test]
fn increments_that_came_with_a_lost_set_keep_its_deadline_and_outlast_its_dismissal() {
    let pair = race("SET 5", "SET 0; EXPIRE 60; INCR 1", "DEL").shows("1 until 1062 over 0");
    pair.then("dismiss", "").shows("1 until 1062");
}

#[test]
fn elements_merge_alone_and_an_add_beats_a_removal() {
    race("", "HSET f a; HSET g a", "HSET f b")
        .shows("{f:b,g:a} over a")
        .then("HDEL f", "")
        .shows("{g:a}");
    race("", "ZADD m 2", "ZADD m 1").shows("{m:1} over 2");
    race("SADD a; SADD b; SADD c", "SADD a", "SREM a; SREM b").shows("[a,c]");
}

#[test]
fn a_restored_field_is_a_write_like_any_other() {
    let pair = race("", "HSET f a", "HSET f b").then("restore", "").shows("{f:a}");
    pair.then("undo", "").shows("{f:b} over a").then("restore", "DEL").shows("{f:a}");
}

#[test]
fn every_push_stays_in_order_and_two_regions_can_pop_one_element() {
    race("RPUSH x; RPUSH y", "RPUSH a, RPUSH b, LPOP", "LPOP, RPUSH 1, RPUSH 2")
        .shows("[y,a,1,b,2]");
}

#[test]
fn the_latest_kind_shows_and_the_next_write_removes_the_other() {
    race("", "SET a", "SADD m").shows("[m] over a").then("SADD n", "").shows("[m,n]");
    let pair = race("", "SADD m", "HSET f a").shows("{f:a} over [m]");
    pair.then("restore", "").shows("[m] over {f:a}").then("SREM m", "").shows("nil");
}

#[test]
fn bits_merge_one_by_one() {
    race("", "FLIP 1, FLIP 3", "FLIP 2, FLIP 3")
        .has_ones(&[1, 2, 3])
        .then("FLIP 2", "FLIP 4")
        .has_ones(&[1, 3, 4]);
    race("SET a", "FLIP 7", "FLIP 6").shows("b");
    race("SET a", "FLIP 6", "SET p").shows("r");
    race("SET 1", "FLIP 5", "INCR 1").shows("6").then("INCR 2", "").shows("8");
}

#[test]
fn a_bit_keeps_its_block_through_a_del_and_later_bits_show_over_that() {
    race("FLIP 1; FLIP 1024", "FLIP 2", "DEL").has_ones(&[1, 2]);
    race("FLIP 1, FLIP 1", "DEL; FLIP 1", "FLIP 2").has_ones(&[1, 2]);
}

#[test]
fn a_bit_changes_only_a_deadline_that_has_passed() {
    race("SET a", "EXPIRE 60", "FLIP 6").shows("c until 1062");
    race("SET a", "EXPIRE 1", "FLIP 6").shows("c");
}

#[test]
fn hyperloglogs_merge_as_unions() {
    race("PFADD a", "PFADD b, PFADD c", "PFADD c, PFADD d").counts(32);
    race("", "PFADD a", "PFADD b; REWRITE").counts(16);
    race("", "PFADD a", "PFADD b, DEL").counts(8);
}

#[test]
fn registers_that_meet_another_string_are_conflicts() {
    let resolver = ResolverKind::Merge.resolver();
    for other in ["SET 1", "INCR 1"] {
        let Pair([mut one, _]) = race("", "PFADD a", other);
        assert_eq!(text(resolver.visible(&one.state).value()), "1");
        let conflicts = resolver.open_conflicts(&one.state);
        assert!(text(conflicts[0].lost.value).starts_with("SFlMT"), "HYLL in base64");
        let count = conflicts.len();
        assert!(one.operate(operation(&one, "restore"), false).is_none());
        one.operate(operation(&one, "dismiss"), false).unwrap();
        assert_eq!(resolver.conflict_count(&one.state), count - 1);
    }
}

#[test]
fn the_longest_life_wins() {
    race("SET a", "EXPIRE 90", "EXPIRE 10")
        .shows("a until 1092")
        .then("EXPIRE 5", "")
        .shows("a until 1009");
    race("SADD m; EXPIRE 50", "PERSIST", "EXPIRE 10").shows("[m]");
}

#[test]
fn a_set_keeps_its_deadline_and_expire_revives_nothing() {
    race("SET a", "SET b; EXPIRE 10", "EXPIRE 90").shows("b until 1012");
    race("SET a", "SET b", "EXPIRE 90").shows("b");
    race("SET a", "DEL", "EXPIRE 90").shows("nil");
    race("SADD m", "DEL", "EXPIRE 90").shows("nil");
}

#[test]
fn an_element_write_changes_only_a_deadline_that_has_passed() {
    race("", "INCR 1, EXPIRE 60", "INCR 1").shows("2 until 1062");
    race("SADD m", "EXPIRE 1", "SADD n").shows("[m,n]");
}

#[test]
fn a_write_to_an_expired_key_removes_what_it_sees() {
    race("", "SET 1", "SET 2; EXPIRE 1")
        .shows("2 until 1003 over 1")
        .then("INCR 5", "INCR 5")
        .shows("10");
}
