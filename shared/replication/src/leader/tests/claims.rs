//! While no terms are recorded, a leader rewrites the claim that it finds, and so outranks those that it does not find.

use super::*;

fn claim(leader: &mut Leader, table: TableId, term: u32, operation: Operation) -> Decided {
    let request =
        IdempotentRequest { key: IdempotencyKeyHash([1; 16]), hash: RequestHash([1; 16]) };
    let condition = Some(Condition::Absent);
    let request = Some(request.into());
    let command = WriteCommand {
        claim: term,
        request,
        ..ItemCommand { condition, ..command(table, "k", operation) }.into()
    };
    // The clock of each later leader is further behind.
    leader.decide(30_000 - u64::from(term) * 10_000, command, &[None]).unwrap()
}

/// Returns three leaders that know one table.
fn cluster(data_type: DataType, resolver: ResolverKind) -> ([Leader; 3], TableId) {
    let mut leaders = ["x", "y", "z"].map(leader);
    let name = TableName::new("t").unwrap();
    let shape = TableShape { resolver, ..shape(data_type) };
    let defined = leaders[0].define(1, &name, &shape).unwrap().unwrap();
    for leader in &mut leaders {
        leader.apply(&defined, no_state).unwrap();
    }
    (leaders, TableId(defined.dot))
}

fn joined(leader: &mut Leader, change: &Change, state: Option<&ItemState>) -> ItemState {
    let state = |_: &_| Ok::<_, Infallible>(state.cloned().map(Arc::new));
    leader.apply(change, state).unwrap().states.remove(0).1
}

#[test]
fn a_rewritten_claim_beats_one_of_a_term_in_between() {
    for resolver in [ResolverKind::LastWriteWins, ResolverKind::FirstWriteWins] {
        let ([mut x, mut y, mut z], table) = cluster(DataType::Register, resolver);
        let alice = claim(&mut x, table, 1, put(r#""alice""#));
        let bob = claim(&mut y, table, 2, put(r#""bob""#));
        let found = joined(&mut z, &alice.change, None);
        let (_, rewritten) =
            z.rewrite_claim(30_000, (&alice.items[0].item, &found), 3).unwrap().unwrap();
        assert_eq!(z.rewrite_claim(30_000, (&alice.items[0].item, &rewritten), 3), Ok(None));
        let state = joined(&mut z, &bob.change, Some(&rewritten));
        let VisibleItem::Value(value, written) = resolver.resolver().visible(&state) else {
            panic!("no value");
        };
        assert_eq!(value.to_json().as_str(), r#""alice""#);
        assert_eq!(
            (written.stamp.time(), written.stamp.epoch().claim),
            (alice.change.stamp.time(), 3)
        );
        let lost = resolver.resolver().open_conflicts(&state);
        assert_eq!(lost.iter().map(|it| it.lost.written.dot).collect::<Vec<_>>(), [bob.change.dot]);
    }
}

#[test]
fn claims_of_two_terms_never_share_a_time() {
    let (mut leaders, table) = cluster(DataType::Register, ResolverKind::LastWriteWins);
    let [one, other] = [1, 2].map(|term| {
        let command =
            WriteCommand { claim: term, ..WriteCommand::from(command(table, "k", put("1"))) };
        leaders[term as usize].decide(5_000, command, &[None]).unwrap().change.stamp.time()
    });
    assert_eq!((one.millis(), other.millis()), (5_000, 5_000));
    assert_ne!(one, other);
}

#[test]
fn a_rewrite_changes_no_value() {
    for (data_type, operation) in [
        (DataType::Register, put("1")),
        (DataType::Counter, Operation::Increment(5)),
        (DataType::Set, put("[1,2]")),
        (DataType::Flag, put("false")),
        (DataType::Document, put(r#"{"a":{"b":1}}"#)),
    ] {
        for resolver in ResolverKind::for_type(data_type) {
            let ([mut x, mut y, _], table) = cluster(data_type, *resolver);
            let first = claim(&mut x, table, 1, operation.clone());
            let found = joined(&mut y, &first.change, None);
            let (change, state) =
                y.rewrite_claim(1, (&first.items[0].item, &found), 2).unwrap().unwrap();
            let value =
                |state| resolver.resolver().visible(state).value().map(VisibleValue::to_json);
            assert_eq!(value(&state), value(&found), "{resolver:?}");
            assert_eq!(resolver.resolver().conflict_count(&state), 0, "{resolver:?}");
            assert_eq!(joined(&mut x, &change, Some(&first.items[0].state)), state, "{resolver:?}");
        }
    }
}

#[test]
fn a_claim_that_all_members_have_needs_no_rewrite() {
    let ([mut x, ..], table) = cluster(DataType::Register, ResolverKind::LastWriteWins);
    let granted = claim(&mut x, table, 1, put("1"));
    x.decide_horizon(1, x.applied().clone(), None).unwrap();
    assert_eq!(x.rewrite_claim(1, (&granted.items[0].item, &granted.items[0].state), 2), Ok(None));
}

/// Returns the change of the attempt that answers a repetition.
fn answering(leader: &mut Leader, attempts: [&Decided; 2], state: &ItemState) -> Dot {
    let lookup = ledger_of(attempts.map(|attempt| &attempt.change));
    let request = lookup.records[0].record.request.into();
    let first = leader.repeated(&request, &lookup).unwrap().unwrap();
    leader.winning_attempt(first, &lookup, state).dot
}

#[test]
fn of_two_attempts_at_one_claim_the_higher_term_answers() {
    let ([mut x, mut y, _], table) = cluster(DataType::Register, ResolverKind::LastWriteWins);
    let (earlier, later) = (claim(&mut x, table, 1, put("1")), claim(&mut y, table, 2, put("1")));
    let state = joined(&mut x, &later.change, Some(&earlier.items[0].state));
    assert_eq!(answering(&mut x, [&earlier, &later], &state), later.change.dot);
    let state = joined(&mut y, &earlier.change, Some(&later.items[0].state));
    assert_eq!(answering(&mut y, [&earlier, &later], &state), later.change.dot);
}

#[test]
fn of_two_attempts_at_one_claim_the_rewritten_one_answers() {
    let ([mut x, mut y, mut z], table) = cluster(DataType::Register, ResolverKind::LastWriteWins);
    let (earlier, later) = (claim(&mut x, table, 1, put("1")), claim(&mut y, table, 2, put("1")));
    let found = joined(&mut z, &earlier.change, None);
    let (_, rewritten) =
        z.rewrite_claim(30_000, (&earlier.items[0].item, &found), 3).unwrap().unwrap();
    let state = joined(&mut z, &later.change, Some(&rewritten));
    assert_eq!(answering(&mut z, [&earlier, &later], &state), earlier.change.dot);
}
