//! The checks find unmet conditions and idempotent requests that applied twice.

use super::*;

fn script() -> HistoryBuilder {
    HistoryBuilder::new(ResolverKind::LastWriteWins).write(1, put("1"), ("a", 1), &[])
}

fn on(condition: RecordedCondition) -> impl FnOnce(&mut Operation) {
    move |last| last.condition = Some(condition)
}

#[test]
fn a_condition_that_did_not_hold_is_found() {
    let found = |seen: &[(&str, u64)], condition| {
        script().write(2, put("2"), ("b", 1), seen).but(on(condition)).found()
    };
    let is_version = |entries: &[(&str, u64)]| RecordedCondition::Version(version(entries));
    // The version's other dots are not writes to this item.
    assert_eq!(found(&[("a", 1)], is_version(&[("a", 1), ("c", 7)])), []);
    assert_eq!(found(&[("a", 1)], is_version(&[])), [Promise::Condition]);
    assert_eq!(found(&[], is_version(&[("a", 1)])), [Promise::Condition]);
    assert_eq!(found(&[], RecordedCondition::Absent), []);
    assert_eq!(found(&[("a", 1)], RecordedCondition::Absent), [Promise::Condition]);
    assert_eq!(found(&[("a", 1)], RecordedCondition::Present), []);
    assert_eq!(found(&[], RecordedCondition::Present), [Promise::Condition]);
}

fn idempotent(last: &mut Operation) {
    last.name = Some("n".to_owned());
}

#[test]
fn a_known_request_that_applies_twice_is_found() {
    let twice =
        |seen| script().but(idempotent).write(1, put("1"), ("b", 1), seen).but(idempotent).found();
    assert_eq!(twice(&[("a", 1)]), [Promise::Once]);
    // A region that lacks the first attempt may apply the request again.
    assert_eq!(twice(&[]), []);
    let repeated = script().but(idempotent).write(1, put("1"), ("a", 1), &[]).but(idempotent);
    assert_eq!(repeated.found(), []);
}

#[test]
fn an_answered_retry_resolves_an_unknown_outcome() {
    let counted = |session: Option<usize>, forgot: Option<&str>| {
        let alone = |last: &mut Operation| last.session = session;
        let begin = HistoryBuilder::new(ResolverKind::Merge)
            .not_answered(1, "a", RecordedRequest::Increment(5))
            .but(idempotent)
            .but(alone);
        let begin = match forgot {
            Some(region) => begin.forgot(region),
            None => begin,
        };
        let again =
            begin.write(1, RecordedRequest::Increment(5), ("a", 1), &[]).but(idempotent).but(alone);
        again.read(2, "b", &["10"], &[("a", 1)]).found()
    };
    assert_eq!(counted(None, None), [Promise::NothingInvented]);
    assert_eq!(counted(None, Some("b")), [Promise::NothingInvented]);
    // The first attempt may have been forwarded or lost.
    assert_eq!(counted(Some(0), None), []);
    assert_eq!(counted(None, Some("a")), []);
}
