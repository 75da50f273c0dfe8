//! The checks find a planted violation of each guarantee, and nothing else.

mod convergence;
mod requests;
mod sessions;
mod values;

use tombolo_causality::{Dot, Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_replication::Consistency;
use tombolo_resolvers::ResolverKind;

use super::*;

/// A handwritten, sequential history of item `k` in one table. Regions are letters, and each client has one
/// session.
#[derive(Debug)]
struct HistoryBuilder(ClientHistory);

fn region(name: &str) -> RegionId {
    RegionId::new(name).unwrap()
}

fn dot((region_name, seq): (&str, u64)) -> Dot {
    Dot::new(ReplicaId::new(region(region_name), Incarnation(1)), seq)
}

fn version(entries: &[(&str, u64)]) -> VersionVector {
    entries.iter().map(|entry| (dot(*entry).replica, entry.1)).collect()
}

fn put(value: &str) -> RecordedRequest {
    RecordedRequest::Put(value.to_owned())
}

impl HistoryBuilder {
    fn new(resolver: ResolverKind) -> Self {
        Self(ClientHistory { events: vec![HistoryEvent::Table { name: "t".to_owned(), resolver }] })
    }

    fn operation(
        &self,
        client: usize,
        at: &str,
        asked: RecordedRequest,
        outcome: RecordedOutcome,
    ) -> Operation {
        let moment = |order| Moment { order, at_us: 0 };
        let order = 2 * self.0.events.len() as u64;
        Operation {
            client,
            session: Some(0),
            level: Consistency::Session,
            region: region(at),
            served_by: region(at),
            table: "t".to_owned(),
            key: "k".to_owned(),
            asked,
            condition: None,
            name: None,
            began: moment(order),
            ended: moment(order + 1),
            outcome,
        }
    }

    fn add(mut self, operation: Operation) -> Self {
        self.0.events.push(HistoryEvent::Operation(operation));
        self
    }

    /// Changes the last operation.
    fn but(mut self, change: impl FnOnce(&mut Operation)) -> Self {
        if let Some(HistoryEvent::Operation(last)) = self.0.events.last_mut() {
            change(last);
        }
        self
    }

    /// Moves the last operation to another item.
    fn on_key(self, key: &str) -> Self {
        self.but(|last| key.clone_into(&mut last.key))
    }

    /// Makes the last operation span the whole history.
    fn that_began_first(self) -> Self {
        self.but(|last| last.began.order = 0)
    }

    /// Adds a write with the dot `own` whose author had seen `seen`.
    fn write(
        self,
        client: usize,
        asked: RecordedRequest,
        own: (&str, u64),
        seen: &[(&str, u64)],
    ) -> Self {
        let mut contained = version(seen);
        contained.learn(dot(own));
        let answer = Answer { dot: Some(dot(own)), version: Some(contained), shown: None };
        let operation = self.operation(client, own.0, asked, RecordedOutcome::Done(answer));
        self.add(operation)
    }

    fn not_answered(self, client: usize, at: &str, asked: RecordedRequest) -> Self {
        let operation = self.operation(client, at, asked, RecordedOutcome::Unknown);
        self.add(operation)
    }

    fn refused(self, client: usize, at: &str, asked: RecordedRequest) -> Self {
        let operation =
            self.operation(client, at, asked, RecordedOutcome::Refused("full".to_owned()));
        self.add(operation)
    }

    fn read(self, client: usize, at: &str, shown: &[&str], seen: &[(&str, u64)]) -> Self {
        let shown = Some(shown.iter().map(|value| (*value).to_owned()).collect());
        let answer = Answer { dot: None, version: Some(version(seen)), shown };
        let operation =
            self.operation(client, at, RecordedRequest::Read, RecordedOutcome::Done(answer));
        self.add(operation)
    }

    fn converged(mut self) -> Self {
        let at = 2 * self.0.events.len() as u64;
        self.0.events.push(HistoryEvent::Level { at });
        self
    }

    fn forgot(mut self, name: &str) -> Self {
        let at = 2 * self.0.events.len() as u64;
        self.0.events.push(HistoryEvent::Forgot { region: region(name), at });
        self
    }

    fn found(&self) -> Vec<Promise> {
        self.0.violations().iter().map(|broken| broken.promise).collect()
    }
}

#[test]
fn a_history_is_read_as_it_was_written() {
    let condition = Some(RecordedCondition::Version(version(&[("a", 1), ("b", 7)])));
    let asked = RecordedRequest::Elements {
        added: vec!["1".to_owned()],
        removed: vec!["\"x\"".to_owned()],
    };
    let script = HistoryBuilder::new(ResolverKind::AddWins)
        .write(1, asked, ("a", 1), &[("b", 7)])
        .but(|last| (last.condition, last.name) = (condition, Some("n".to_owned())))
        .read(2, "b", &["[1]"], &[("a", 1)])
        .but(|last| (last.session, last.level) = (None, Consistency::Eventual))
        .refused(1, "a", RecordedRequest::Delete)
        .not_answered(1, "c", RecordedRequest::Increment(-3))
        .forgot("a")
        .converged();
    let mut text = Vec::new();
    script.0.write_lines(&mut text).unwrap();
    assert_eq!(ClientHistory::read_lines(&*text).unwrap(), script.0);
    let lines: Vec<_> = str::from_utf8(&text).unwrap().lines().collect();
    assert_eq!(lines[0], r#"{"table":{"name":"t","resolver":"add_wins"}}"#);
    assert_eq!(lines[5], r#"{"forgot":{"region":"a","at":10}}"#);
    let expected = r#""outcome":{"done":{"version":{"a:0000000000000001:0":1},"shown":["[1]"]}}}}"#;
    assert!(lines[2].ends_with(expected), "{}", lines[2]);
    assert!(matches!(ClientHistory::read_lines(&b"\n"[..]), Err(LineError::Event { line: 1, .. })));
}

#[test]
fn a_write_lost_with_its_disk_is_excused() {
    let mut script = HistoryBuilder::new(ResolverKind::LastWriteWins)
        .write(1, put("1"), ("a", 1), &[])
        .converged()
        .read(2, "b", &[], &[]);
    assert_eq!(script.found(), [Promise::NothingLost]);
    script.0.mark_lost(|_, lost| lost == dot(("a", 1)));
    assert_eq!(script.found(), []);
}
