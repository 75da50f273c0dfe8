//! A search equals a filtered scan of the same view, whatever the store has done before.

use proptest::prelude::*;
use proptest::test_runner::{RngAlgorithm, TestRng};
use serde_json::{Value, json};
use tombolo_datatypes::JsonText;
use tombolo_replication::index::Direction;
use tombolo_replication::request::ItemValue;
use tombolo_replication::request::Returns;
use tombolo_resolvers::ResolverKind;

use super::*;
use crate::{OverlayOptions, SealedLayer};

const INDEXES: [&[&str]; 4] = [&["/a", "/b"], &["/a", "/b"], &["/b", "/a"], &[]];

fn below(random: &mut TestRng, bound: u32) -> u32 {
    random.next_u32() % bound
}

/// Draws an object whose fields are missing, small numbers, or arrays of them.
fn value(random: &mut TestRng) -> String {
    let mut value = json!({});
    for name in ["a", "b"] {
        value[name] = match below(random, 5) {
            0 => continue,
            1 => (0..below(random, 4)).map(|_| below(random, 5)).collect(),
            2 => json!(f64::from(below(random, 5))),
            _ => json!(below(random, 5)),
        };
    }
    value.to_string()
}

/// Returns the elements of a field, or one `None` if it has none.
fn elements(field: Option<&Value>) -> Vec<Option<u32>> {
    let number = |value: &Value| (0..5).find(|it| value.as_f64() == Some(f64::from(*it)));
    match field {
        Some(Value::Array(all)) if !all.is_empty() => all.iter().map(number).collect(),
        other => vec![other.and_then(number)],
    }
}

struct Query {
    equal: Vec<u32>,
    bounds: [Option<u32>; 2],
    direction: Direction,
}

impl Query {
    fn draw(random: &mut TestRng) -> Self {
        let equal: Vec<_> = (0..below(random, 3)).map(|_| below(random, 5)).collect();
        let bounds =
            [(); 2].map(|()| Some(below(random, 10)).filter(|it| *it < 5 && equal.len() < 2));
        let direction =
            if below(random, 2) == 0 { Direction::Ascending } else { Direction::Descending };
        Self { equal, bounds, direction }
    }

    fn matches(&self, fields: [Option<u32>; 2]) -> bool {
        let next = fields.get(self.equal.len()).copied().flatten();
        fields[0].is_some()
            && self.equal.iter().zip(fields).all(|(equal, field)| Some(*equal) == field)
            && self.bounds[0].is_none_or(|from| next.is_some_and(|next| next >= from))
            && self.bounds[1].is_none_or(|to| next.is_some_and(|next| next < to))
    }

    fn by_scan(&self, view: &View, table: TableId) -> Vec<Key> {
        let fields = &view.catalog().by_id(&table).unwrap().shape.schema.indexes["i"].fields;
        let mut found = Vec::new();
        for (key, state) in view.scan(&table, &KeyRange::all()).unwrap().map(Result::unwrap) {
            let visible = ResolverKind::Siblings.resolver().visible(&state);
            let values = match ItemValue::new(visible, Returns::Value) {
                Some(ItemValue::Json(text, written)) => vec![(text, written)],
                Some(ItemValue::Siblings(values)) => values,
                _ => Vec::new(),
            };
            for (text, _) in values {
                let value: Value = serde_json::from_str(text.as_str()).unwrap();
                let [ones, others] =
                    [0, 1].map(|nth| elements(value.pointer(fields[nth].as_str())));
                let pairs = ones.iter().flat_map(|one| others.iter().map(|other| [*one, *other]));
                found.extend(
                    pairs.filter(|pair| self.matches(*pair)).map(|pair| (pair, key.clone())),
                );
            }
        }
        found.sort();
        if self.direction == Direction::Descending {
            found.reverse();
        }
        let mut seen = std::collections::BTreeSet::new();
        found.into_iter().map(|(_, key)| key).filter(|key| seen.insert(key.clone())).collect()
    }

    /// Searches in pages of three entries.
    fn by_index(&self, view: &View, table: TableId) -> Vec<Key> {
        let json = |number: u32| JsonText::from(i64::from(number));
        let index = Index::named(view.catalog().by_id(&table).unwrap(), "i").unwrap();
        let equal: Vec<_> = self.equal.iter().copied().map(json).collect();
        let [from, to] = self.bounds.map(|bound| bound.map(json));
        let search =
            IndexSearch::new(index, &equal, [from.as_ref(), to.as_ref()], self.direction).unwrap();
        let mut keys = Vec::new();
        let mut after = None::<Box<[u8]>>;
        loop {
            let rows = view.search(table, &search, &KeyRange::all(), after.as_deref()).unwrap();
            let page: Vec<_> = rows.take(3).filter_map(Result::unwrap).collect();
            let Some(last) = page.last() else { return keys };
            after = Some(last.entry.clone());
            keys.extend(page.into_iter().filter_map(|row| Some(row.item?.0)));
        }
    }
}

/// Checks one query, and a reverse scan. Returns false if the index is missing or not ready.
fn check(view: &View, table: TableId, random: &mut TestRng, seed: u8) -> bool {
    let keys = |order| -> Vec<_> {
        let items = view.scan(&table, &KeyRange::all().in_order(order)).unwrap();
        items.map(Result::unwrap).collect()
    };
    assert!(
        keys(Direction::Ascending).iter().rev().eq(&keys(Direction::Descending)),
        "seed {seed}"
    );
    let is_ready = view.index_progress(&table, "i").is_some_and(|it| it.is_ready);
    if is_ready {
        let query = Query::draw(random);
        assert_eq!(query.by_index(view, table), query.by_scan(view, table), "seed {seed}");
    }
    is_ready
}

fn commit(region: &mut TestStore, sealed: &mut Option<SealedLayer>) {
    if region.overlay.staged_records() > 0 {
        *sealed = region.commit().or(sealed.take());
    }
}

/// Runs one seed. Returns the number of queries that it has checked.
fn run(seed: u8) -> usize {
    let random = &mut TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]);
    let seal_bytes = [1, 8_000, 1 << 20][usize::from(seed % 3)];
    let sealed_layers_max = 1 + usize::from(seed % 2);
    let options = OverlayOptions { seal_bytes, sealed_layers_max, ..NEVER_SEALS };
    let mut region = TestStore::new(options);
    let table = region.define_indexed("t", INDEXES[0]);
    let mut sealed = region.commit();
    let mut checked = 0;
    let mut held = None;
    for step in 0..300 {
        let item = item(table, &"kkkkkkkkkkkk"[..=below(random, 12) as usize]);
        let exists = region.overlay.latest(&item).unwrap().is_some_and(|it| it.has_live_data());
        match below(random, 50) {
            0..5 if exists => drop(region.operate(&item, Operation::Delete)),
            0..18 => region.put_json(&item, &value(random)),
            18..21 => {
                let put = Operation::Put(JsonText::parse(value(random).as_bytes()).unwrap());
                region.relay_blind(&mut region.other_region(&format!("r{step}")), &item, put);
            }
            21..34 => commit(&mut region, &mut sealed),
            34..42 => {
                if let Some(sealed) = sealed.take() {
                    region.install(&sealed);
                }
                sealed = region.overlay.next_layer();
            }
            42 | 43 => drop(region.slice()),
            44 | 45 => region.set_index("t", INDEXES[below(random, 4) as usize]),
            46 | 47 => held = held.xor(Some(region.view())),
            48 => {
                (held, sealed) = (None, None);
                region = region.reopen(options);
            }
            _ => region.put_json(&item, "null"),
        }
        for view in held.iter().chain([&region.view()]) {
            checked += usize::from(check(view, table, random, seed));
        }
    }
    region.set_index("t", INDEXES[0]);
    commit(&mut region, &mut sealed);
    if let Some(sealed) = sealed {
        region.install(&sealed);
    }
    region.settle();
    assert!(check(&region.view(), table, random, seed), "seed {seed}");
    if let Some(rest) = region.overlay.seal_active() {
        region.install(&rest);
    }
    let view = region.view();
    let index = Index::named(view.catalog().by_id(&table).unwrap(), "i").unwrap();
    let items = view.scan(&table, &KeyRange::all()).unwrap().map(Result::unwrap);
    let entries: usize = items.map(|(_, state)| index.entries(b"k", &state).len()).sum();
    assert_eq!(view.stored_entries(), entries as u64, "seed {seed}");
    checked
}

#[test]
fn an_index_equals_a_filtered_scan() {
    let checked: usize = (0..12).map(run).sum();
    assert!(checked > 2_000, "{checked}");
}
