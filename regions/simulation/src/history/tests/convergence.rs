//! The checks find missing writes and differing regions after convergence.

use super::*;

/// Writes 1 and 2 concurrently, then converges.
fn script() -> HistoryBuilder {
    HistoryBuilder::new(ResolverKind::LastWriteWins)
        .write(1, put("1"), ("a", 1), &[])
        .write(2, put("2"), ("b", 1), &[])
        .converged()
}

fn lost(script: HistoryBuilder, at: &str, values: &[&str]) -> HistoryBuilder {
    script.read(9, at, values, &[]).but(|last| {
        last.asked = RecordedRequest::ReadLost;
        if let RecordedOutcome::Done(answer) = &mut last.outcome {
            answer.version = None;
        }
    })
}

const ALL: &[(&str, u64)] = &[("a", 1), ("b", 1)];

#[test]
fn a_write_that_left_no_trace_is_found() {
    assert_eq!(script().read(9, "c", &["2"], ALL).found(), []);
    assert_eq!(script().read(9, "c", &["2"], &[("b", 1)]).found(), [Promise::NothingLost]);
}

#[test]
fn a_losing_write_without_a_conflict_is_found() {
    let read = || script().read(9, "c", &["2"], ALL);
    assert_eq!(lost(read(), "c", &["1"]).found(), []);
    assert_eq!(lost(read(), "c", &[]).found(), [Promise::NothingLost]);
    let mut unknown = read();
    let operation = unknown.operation(3, "c", put("3"), RecordedOutcome::Unknown);
    unknown.0.events.insert(
        1,
        HistoryEvent::Operation(Operation {
            began: Moment::default(),
            ended: Moment { order: 1, at_us: 0 },
            ..operation
        }),
    );
    // The third write can have replaced it only if that write is present itself.
    assert_eq!(lost(unknown, "c", &[]).found(), [Promise::NothingLost]);
}

#[test]
fn regions_that_show_different_things_are_found() {
    let read = |second: &str| script().read(9, "c", &["2"], ALL).read(9, "a", &[second], ALL);
    assert_eq!(read("2").found(), []);
    assert_eq!(read("1").found(), [Promise::Alike]);
    let lists = lost(lost(read("2"), "c", &["1"]), "a", &["1", "1"]);
    assert_eq!(lists.found(), [Promise::Alike]);
}
