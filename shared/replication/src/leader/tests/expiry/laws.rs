//! Regions converge whatever their clocks say, and whenever each collects an expired item.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tombolo_datatypes::redis::{Draft, Kind, add_decimals};
use tombolo_datatypes::{Element, SettleAction, Settlement};

use super::*;

/// The kind of a step, the region that takes it, and two numbers that vary it.
pub(super) type Step = (u8, usize, u8, u8);

pub(super) fn operation(site: &Site, shape: &TableShape, choice: u8, clock_ms: u64) -> Operation {
    let json = |text: String| JsonText::parse(text.as_bytes()).unwrap();
    let element = vec![Element::new(&json((choice % 3).to_string())).unwrap()];
    let conflicts = site.state.iter().flat_map(|it| shape.resolver.resolver().all_conflicts(it));
    match (shape.data_type.name(), choice % 8, conflicts.last()) {
        (_, 0, _) => Operation::Delete,
        (_, 1, Some(lost)) => {
            let actions = [SettleAction::Restore, SettleAction::Dismiss, SettleAction::Undo];
            let element = lost.element.cloned();
            let dot = lost.lost.written.dot;
            Operation::Settle(Settlement { element, dot, action: actions[usize::from(choice) % 3] })
        }
        ("redis", 2, _) => put(&format!(r#""{choice}""#)),
        ("redis", ..) => redis_edit(site, choice, site.leader.catalog().expiry_ms(clock_ms)),
        ("counter", ..) => Operation::Increment(i64::from(choice)),
        ("flag", ..) => Operation::Switch(choice.is_multiple_of(2)),
        ("set", 2..4, _) => Operation::Elements { added: Vec::new(), removed: element },
        ("set", ..) => Operation::Elements { added: element, removed: Vec::new() },
        ("document", 2, _) => Operation::Patch(json(r#"{"unset":["/a"]}"#.into())),
        ("document", 3..6, _) => {
            Operation::Patch(json(format!(r#"{{"merge":{{"a":{{"{}":{choice}}}}}}}"#, choice % 3)))
        }
        _ => put(&format!(r#"{{"a":{choice},"b":{}}}"#, choice % 2)),
    }
}

fn redis_edit(site: &Site, choice: u8, now_ms: u64) -> Operation {
    let mut draft = Draft::new(site.state.clone(), now_ms);
    let kind = draft.kind().unwrap_or(Kind::ALL[usize::from(choice / 8 % 2)]);
    let name: Arc<[u8]> = if kind == Kind::String { [].into() } else { [choice / 16 % 2].into() };
    let sum =
        add_decimals(draft.get(&name).as_deref().unwrap_or(b"0"), choice.to_string().as_bytes())
            .unwrap();
    match choice % 8 {
        3 => drop(draft.insert(kind, name, sum)),
        4 => drop(draft.remove(&name)),
        5 => draft.set_deadline(None),
        _ => draft.increment(kind, name, sum),
    }
    if choice >= 96 {
        draft.set_deadline(Some(now_ms + u64::from(choice % 7)));
    }
    draft.into_operation().unwrap_or(Operation::Delete)
}

/// Returns the changes that all have applied, if the first has all that any has.
fn horizon(all: &[Site; 3]) -> Option<VersionVector> {
    let mut horizon = all[0].leader.applied().clone();
    let has_all = all.iter().all(|site| horizon.descends(site.leader.applied()));
    for site in all {
        horizon.meet(site.leader.applied());
    }
    has_all.then_some(horizon)
}

/// Takes `steps`, one each millisecond from `from_ms` on.
pub(super) fn run(
    mut all: [Site; 3],
    shape: &TableShape,
    steps: &[Step],
    from_ms: u64,
) -> [Site; 3] {
    for (now_ms, &(kind, at, one, other)) in (from_ms..).zip(steps) {
        match kind {
            0..5 => {
                let ttl =
                    [Ttl::Never, Ttl::Unnamed, Ttl::Unnamed].get(usize::from(other % 16)).copied();
                let ttl = ttl.unwrap_or(Ttl::After(1 + u64::from(other % 7)));
                let clock_ms = now_ms + 9 * at as u64 - 9;
                let operation = operation(&all[at], shape, one, clock_ms);
                // Some operations do not fit the item, and leave no trace.
                all[at].write(clock_ms, operation, ttl).ok();
            }
            5..8 => {
                let log = all[usize::from(one % 3)].log.clone();
                all[at].receive(&log, usize::from(other % 4));
            }
            8 => all[at].sweep(),
            _ => {
                exchange(&mut all);
                for round in 0..=one % 2 {
                    if round > 0 {
                        exchange(&mut all);
                    }
                    let horizon = horizon(&all).unwrap();
                    all[0].agree(horizon, Some(now_ms + u64::from(other % 20)));
                }
            }
        }
    }
    all
}

fn compared(site: &Site) -> Option<ItemState> {
    site.state.as_ref()?.normalized(site.leader.catalog().horizon_in(&site.item.table))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 150, rng_seed: RngSeed::Fixed(37), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn expiry_and_its_collection_commute_with_merging(
        steps in prop::collection::vec((0..11_u8, 0..3_usize, any::<u8>(), any::<u8>()), 1..40),
    ) {
        for data_type in DataType::ALL.into_iter().filter(|it| !it.has_floor() && !it.is_synced()) {
            for resolver in ResolverKind::for_type(data_type) {
                let shape = TableShape { resolver: *resolver, ..shape(data_type) };
                if shape.allows_expiry() {
                    check(&shape, &mut run(sites(&shape), &shape, &steps, 100))?;
                }
            }
        }
    }
}

/// Lets the regions exchange their changes, and checks that they then agree.
pub(super) fn check(shape: &TableShape, all: &mut [Site; 3]) -> Result<(), TestCaseError> {
    let before: Vec<_> = all.iter().filter_map(|site| site.state.clone()).collect();
    exchange(all);
    let [a, others @ ..] = &*all;
    for other in others {
        prop_assert_eq!(compared(a), compared(other), "{:?}", shape);
        let shown = |site: &Site| {
            Some(site.read(a.leader.catalog().expiry_ms(0))).filter(|it| it.value.is_some())
        };
        let shown = |site: &Site| shown(site).map(|it| (it.value, it.expires_at_ms, it.conflicts));
        prop_assert_eq!(shown(a), shown(other), "{:?}", shape);
    }
    // A state from any region adds nothing to the changes.
    for theirs in before {
        let ours = a.state.as_deref();
        let authority = MergeAuthority::default();
        let joined = a.leader.join(&a.item, ours, &theirs, &authority, JoinScope::Ahead).unwrap();
        let horizon = a.leader.catalog().horizon_in(&a.item.table);
        let joined = joined.as_ref().or(ours).and_then(|state| state.normalized(horizon));
        prop_assert_eq!(joined, compared(a), "{:?}", shape);
    }
    Ok(())
}
