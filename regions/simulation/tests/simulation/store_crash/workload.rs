//! The workload draws random commands on few tables and keys, so that they contend.

use tombolo_datatypes::{DataType, Element, JsonText, Operation};
use tombolo_replication::{
    Catalog, Consistency, ItemKey, Key, Strategy, TableName, TableShape, leader::ItemCommand,
};
use tombolo_resolvers::ResolverKind;
use tombolo_simulation::Random;

/// A counter that is only ever added to: its value is a plain sum.
pub(crate) const SUMS: &str = "sums";
/// A table that is dropped and redefined.
pub(crate) const SCRATCH: &str = "scratch";

const TABLES: [(&str, DataType); 6] = [
    (SUMS, DataType::Counter),
    ("hits", DataType::Counter),
    ("notes", DataType::Register),
    ("tags", DataType::Set),
    ("flags", DataType::Flag),
    (SCRATCH, DataType::Register),
];

/// Keys with shared prefixes, a long key and a non-ASCII key.
const KEYS: [&str; 6] = ["a", "aa", "b", "\u{0}", "é/ü", "long"];

/// A command, with its increment if it writes to [`SUMS`].
#[derive(Debug)]
pub(crate) struct PlannedWrite {
    pub(crate) command: ItemCommand,
    pub(crate) added: Option<i64>,
}

/// Draws a command. Returns `None` if the drawn table does not exist.
pub(crate) fn draft(random: &mut Random, catalog: &Catalog) -> Option<PlannedWrite> {
    let (name, data_type) = one_of(random, &TABLES);
    let table = catalog.by_name(name)?.id;
    let by = i64::try_from(random.below(40)).unwrap() - 15;
    let deletes = name != SUMS && random.one_in(5);
    let operation = match data_type {
        _ if deletes => Operation::Delete,
        DataType::Counter => Operation::Increment(by),
        DataType::Register => Operation::Put(value(random)),
        DataType::Set => elements(random),
        DataType::Text | DataType::Redis => unreachable!("the workload has no such table"),
        DataType::Flag => Operation::Switch(random.one_in(2)),
        DataType::Revisions => Operation::Put(JsonText::from_checked(&format!(r#"{{"n":{by}}}"#))),
        DataType::BoundedCounter => unreachable!("the workload makes no claims"),
        DataType::Document => {
            let patch = format!(r#"{{"merge":{{"{}":{{"a":{by}}}}}}}"#, random.below(3));
            Operation::Patch(JsonText::from_checked(&patch))
        }
    };
    let command = ItemCommand::new(ItemKey { table, key: key(random) }, operation);
    Some(PlannedWrite { command, added: (name == SUMS).then_some(by) })
}

/// Returns the definition of the first missing table.
pub(crate) fn missing_table(catalog: &Catalog) -> Option<(TableName, TableShape)> {
    let (name, data_type) = TABLES.iter().find(|(name, _)| catalog.by_name(name).is_none())?;
    let resolver = ResolverKind::for_type(*data_type)[0];
    let strategy = Strategy::MultiLeader;
    let consistency = Consistency::Eventual;
    let shape = TableShape {
        data_type: *data_type,
        resolver,
        strategy,
        consistency,
        schema: std::sync::Arc::default(),
    };
    Some((TableName::new(name).unwrap(), shape))
}

pub(crate) fn key(random: &mut Random) -> Key {
    let name = one_of(random, &KEYS);
    let long = "long".repeat(Key::BYTES_MAX / 4);
    Key::new(if name == "long" { &long } else { name }).unwrap()
}

/// Draws a value. Most are short, some exceed half a journal segment, and a few exceed a whole one.
fn value(random: &mut Random) -> JsonText {
    let len_max = match random.below(20) {
        0 => 6_000,
        1..5 => 2_500,
        _ => 120,
    };
    let len = usize::try_from(random.below(len_max)).unwrap();
    let text: String = random.bytes(len).into_iter().map(|b| char::from(b'a' + b % 26)).collect();
    JsonText::parse(format!("{text:?}").as_bytes()).unwrap()
}

fn elements(random: &mut Random) -> Operation {
    let mut some = || {
        let count = random.below(4);
        let elements = (0..count).map(|_| {
            let number = i64::try_from(random.below(8)).unwrap();
            Element::new(&JsonText::from(number)).unwrap()
        });
        elements.collect()
    };
    Operation::Elements { added: some(), removed: some() }
}

pub(crate) fn one_of<T: Copy>(random: &mut Random, choices: &[T]) -> T {
    choices[usize::try_from(random.below(choices.len() as u64)).unwrap()]
}
