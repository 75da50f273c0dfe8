//! Clients see 5 and 5.0 as one number, but storage and digests keep them distinct.
//!
//! Regions on different releases may hold the same item. If they stored or digested it differently, each
//! would consider the other damaged.

use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId};
use tombolo_datatypes::{
    DataType, Delta, DeltaBody, Element, ElementDelta, ItemState, JsonText, Presence,
    RegisterDelta, SetDelta,
};
use tombolo_replication::Digester;
use tombolo_resolvers::{ResolverKind, VisibleItem, VisibleValue, WriteId};

fn written(seq: u64) -> WriteId {
    let replica = ReplicaId::new(RegionId::new("us-east").unwrap(), Incarnation(7));
    WriteId { stamp: HybridTimestamp::new(1_000 + seq, 0), dot: Dot::new(replica, seq) }
}

/// The item after `deltas`, one change each.
fn state(data_type: DataType, kind: ResolverKind, deltas: Vec<DeltaBody>) -> ItemState {
    let mut state = ItemState::new(data_type);
    for (seq, body) in (1..).zip(deltas) {
        assert!(kind.resolver().join(&mut state, written(seq), &Delta::new(Vec::new(), body)));
    }
    state
}

fn digest(state: &ItemState) -> String {
    let mut digester = Digester::default();
    digester.add(b"k", state);
    digester.finish().to_string()
}

fn shown(kind: ResolverKind, state: &ItemState) -> String {
    match kind.resolver().visible(state) {
        VisibleItem::Value(value @ (VisibleValue::Set(_) | VisibleValue::Json(_)), _) => {
            value.to_json().as_str().to_owned()
        }
        other => format!("{other:?}"),
    }
}

#[test]
fn a_set_that_holds_a_number_twice_shows_it_once_and_is_digested_as_before() {
    let touch = |presence| ElementDelta { replaced: Vec::new(), content: Some(presence) };
    let set = |elements: &[(&str, Presence)]| {
        let touched =
            elements.iter().map(|(text, side)| (Element::from_checked(text), touch(*side)));
        DeltaBody::Set(SetDelta { touched: touched.collect(), exists: true })
    };
    let state = state(
        DataType::Set,
        ResolverKind::AddWins,
        vec![
            set(&[("5", Presence::Added), ("5.0", Presence::Added), ("1e6", Presence::Added)]),
            set(&[("1000000", Presence::Removed), ("\"5\"", Presence::Added)]),
        ],
    );
    assert_eq!(shown(ResolverKind::AddWins, &state), r#"[5,1e6,"5"]"#);
    assert_eq!(digest(&state), "6bf78e5de5b99f522a2cfee0a279a9d9");
}

#[test]
fn equal_numbers_under_max_and_min_keep_their_digits_and_digest() {
    let put = |text: &str| {
        let value = JsonText::parse(text.as_bytes()).unwrap();
        DeltaBody::Register(RegisterDelta(Some(Some(value).into())))
    };
    let data_type = DataType::Register;
    let deltas = vec![put("5.0"), put("5"), put("4")];
    for (kind, winner, conflicts) in [(ResolverKind::Max, "5.0", 1), (ResolverKind::Min, "4", 2)] {
        let state = state(data_type, kind, deltas.clone());
        assert_eq!(shown(kind, &state), winner);
        assert_eq!(kind.resolver().conflict_count(&state), conflicts);
        assert_eq!(digest(&state), "b57cfd1d9feb399a259fb762f2c863fc");
    }
}
