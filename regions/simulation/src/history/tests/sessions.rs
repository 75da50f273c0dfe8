//! The checks find sessions and regions that regress.

use super::*;

fn script() -> HistoryBuilder {
    HistoryBuilder::new(ResolverKind::LastWriteWins)
}

#[test]
fn a_history_that_keeps_every_guarantee_is_left_alone() {
    let script = script()
        .write(1, put("1"), ("a", 1), &[])
        .read(1, "b", &["1"], &[("a", 1)])
        .read(2, "c", &[], &[])
        .write(1, put("2"), ("b", 1), &[])
        .on_key("other")
        .read(2, "c", &["2"], &[("b", 1)])
        .on_key("other")
        .read(2, "c", &["1"], &[("a", 1)])
        // Another client writes concurrently, so either value may win.
        .write(3, put("3"), ("d", 1), &[])
        .read(1, "a", &["3"], &[("a", 1), ("d", 1)])
        .read(2, "b", &["1"], &[("a", 1), ("d", 1)]);
    assert_eq!(script.0.violations(), []);
}

#[test]
fn a_read_without_an_own_write_is_found() {
    let behind = |level| {
        let script = script().write(1, put("1"), ("a", 1), &[]).read(1, "b", &[], &[]);
        script.but(|last| last.level = level).found()
    };
    for level in [Consistency::Session, Consistency::ReadYourWrites] {
        assert_eq!(behind(level), [Promise::ReadYourWrites]);
    }
    assert_eq!(behind(Consistency::Eventual), []);
    let script = script()
        .write(1, put("1"), ("a", 1), &[])
        .write(2, put("2"), ("b", 1), &[])
        // The read returns a value, but lacks the client's own write.
        .read(1, "b", &["2"], &[("b", 1)]);
    assert_eq!(script.found(), [Promise::ReadYourWrites]);
}

#[test]
fn a_read_that_goes_back_is_found() {
    let behind = |level| {
        let script = script()
            .write(1, put("1"), ("a", 1), &[])
            .write(1, put("2"), ("a", 2), &[("a", 1)])
            .read(2, "a", &["2"], &[("a", 2)])
            .read(2, "b", &["1"], &[("a", 1)]);
        script.but(|last| last.level = level).found()
    };
    for level in [Consistency::Session, Consistency::MonotonicReads] {
        assert_eq!(behind(level), [Promise::MonotonicReads]);
    }
    assert_eq!(behind(Consistency::ReadYourWrites), []);
}

#[test]
fn a_write_without_the_one_before_it_is_found() {
    let script = script().write(1, put("1"), ("a", 1), &[]).write(1, put("2"), ("b", 1), &[]);
    assert_eq!(script.found(), [Promise::MonotonicWrites]);
    let script = self::script()
        .write(1, put("1"), ("a", 1), &[])
        .write(1, put("2"), ("b", 1), &[])
        .on_key("other")
        .read(2, "c", &["2"], &[("b", 1)])
        .on_key("other")
        .read(2, "c", &[], &[]);
    assert_eq!(script.found(), [Promise::MonotonicWrites]);
}

#[test]
fn a_write_without_what_its_author_had_read_is_found() {
    let script = script()
        .write(1, put("1"), ("a", 1), &[])
        .read(2, "a", &["1"], &[("a", 1)])
        .write(2, put("2"), ("b", 1), &[]);
    assert_eq!(script.found(), [Promise::WritesFollowReads]);
    let script = self::script()
        .write(1, put("1"), ("a", 1), &[])
        .read(2, "a", &["1"], &[("a", 1)])
        .write(2, put("2"), ("b", 1), &[])
        .on_key("y")
        .read(3, "c", &["2"], &[("b", 1)])
        .on_key("y")
        .write(3, put("3"), ("c", 1), &[])
        .on_key("z")
        // This value depends on a read two sessions earlier.
        .read(4, "d", &["3"], &[("c", 1)])
        .on_key("z")
        .read(4, "d", &[], &[]);
    assert_eq!(script.found(), [Promise::WritesFollowReads]);
}

#[test]
fn a_regressing_region_is_found_unless_it_lost_data() {
    let before = || {
        let script = script().write(1, put("1"), ("a", 1), &[]);
        script.read(2, "b", &["1"], &[("a", 1)]).but(|last| last.session = None)
    };
    let after =
        |script: HistoryBuilder| script.read(3, "b", &[], &[]).but(|last| last.session = None);
    assert_eq!(after(before()).found(), [Promise::Causality]);
    assert_eq!(after(before().forgot("b")).found(), []);
}

#[test]
fn a_write_visible_before_its_causes_is_found() {
    let script = script()
        .write(1, put("1"), ("a", 1), &[])
        .write(2, put("2"), ("a", 2), &[])
        .on_key("other")
        .read(3, "b", &["2"], &[("a", 2)])
        .on_key("other")
        .but(|last| last.session = None)
        .read(4, "b", &[], &[])
        .but(|last| last.session = None);
    assert_eq!(script.found(), [Promise::Causality]);
}

#[test]
fn a_write_has_the_causal_past_of_its_start_even_if_unanswered() {
    let script = script()
        .write(3, put("1"), ("a", 1), &[])
        .read(2, "b", &["2"], &[("c", 1)])
        .on_key("other")
        .read(2, "b", &[], &[])
        .write(1, put("2"), ("c", 1), &[])
        .on_key("other")
        // This write began before the first one.
        .that_began_first();
    assert_eq!(script.found(), []);
    let script = self::script()
        .write(1, put("1"), ("a", 1), &[])
        .not_answered(1, "c", put("2"))
        .on_key("other")
        .read(2, "b", &["2"], &[("c", 1)])
        .on_key("other")
        .read(2, "b", &[], &[]);
    assert_eq!(script.found(), [Promise::MonotonicWrites]);
}

#[test]
fn a_stale_empty_answer_without_a_version_is_found() {
    let unnamed = |last: &mut Operation| {
        let shown = Some(Vec::new());
        last.outcome = RecordedOutcome::Done(Answer { shown, ..Answer::default() });
    };
    let script = || script().write(1, put("1"), ("a", 1), &[]);
    assert_eq!(script().read(1, "b", &[], &[]).but(unnamed).found(), [Promise::ReadYourWrites]);
    let deleted = script().not_answered(2, "b", RecordedRequest::Delete).read(1, "b", &[], &[]);
    assert_eq!(deleted.but(unnamed).found(), []);
}

#[test]
fn a_flag_is_not_attributed_to_an_unanswered_write() {
    let script = HistoryBuilder::new(ResolverKind::EnableWins)
        .write(1, put("true"), ("a", 1), &[])
        .not_answered(1, "c", put("true"))
        .on_key("other")
        .write(2, put("true"), ("b", 1), &[])
        .on_key("other")
        .read(3, "b", &["true"], &[("b", 1)])
        .on_key("other")
        .read(3, "b", &[], &[]);
    assert_eq!(script.found(), []);
}
