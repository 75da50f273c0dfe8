//! A batch holds consecutive commands of one connection on one database. It travels to a home as RESP.

use core::ops::Range;
use std::sync::{Arc, LazyLock};

use tombolo_keyspace::{Access, Command, check_arity, item_key};
use tombolo_protocol::RedisMessage;
use tombolo_replication::{Change, Gate, Key};
use tombolo_resp::{Bytes, Parser, Protocol, RequestLimits, encode_request};

/// The number of databases.
pub(crate) const DATABASES: usize = 16;

/// The first byte of a forwarded batch that only the home may answer, since protocol 5.
const FOR_HOME: u8 = b'H';
/// The same for any other batch.
const FOR_ANY: u8 = b'A';

/// The region that publishes the messages of a forwarded batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Publisher {
    /// The client's own, which knows the connection's other writes and messages.
    Sender,
    /// The one that executes it, before protocol 5.
    Receiver,
}

/// A command on data, with the right number of arguments.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) command: &'static Command,
    /// The name and the arguments.
    pub(crate) request: Vec<Bytes>,
}

/// The least that is executed whole. It has one reply.
#[derive(Clone, Debug)]
pub(crate) enum Unit {
    One(Call),
    /// A transaction. It runs only if the `watched` keys, each followed by a version, are unchanged.
    Multi {
        watched: Vec<Bytes>,
        calls: Vec<Call>,
    },
    /// Asks for the versions of these keys.
    Watch(Vec<Bytes>),
}

/// A unit that names versions must come first.
#[derive(Clone, Debug)]
pub(crate) struct Batch {
    pub(crate) table: &'static str,
    pub(crate) protocol: Protocol,
    /// True if a database's home must answer even if the batch only reads.
    pub(crate) needs_home: bool,
    units: Arc<Vec<Unit>>,
    /// The units that have no reply yet.
    open: Range<usize>,
}

/// Returns the name of a database's table.
pub(crate) fn table_of(database: usize) -> &'static str {
    static NAMES: LazyLock<[String; DATABASES]> =
        LazyLock::new(|| core::array::from_fn(|nth| format!("redis-{nth}")));
    &NAMES[database]
}

impl Call {
    pub(crate) fn parse(request: Vec<Bytes>) -> Option<Self> {
        let command = Command::find(request.first()?)?;
        check_arity(command.name, command.arity, &request).ok()?;
        Some(Self { command, request })
    }
}

impl Unit {
    pub(crate) fn calls(&self) -> &[Call] {
        match self {
            Self::One(call) => core::slice::from_ref(call),
            Self::Multi { calls, .. } => calls,
            Self::Watch(_) => &[],
        }
    }

    /// True if it has an effect, and so must never be sent to a home twice.
    pub(crate) fn writes(&self) -> bool {
        self.calls().iter().any(|call| call.command.access == Access::Write) || self.publishes()
    }

    pub(crate) fn publishes(&self) -> bool {
        self.calls().iter().any(|call| call.command.name == "publish")
    }

    pub(crate) fn names_versions(&self) -> bool {
        match self {
            Self::One(_) => false,
            Self::Multi { watched, .. } => !watched.is_empty(),
            Self::Watch(_) => true,
        }
    }

    pub(crate) fn has_script(&self) -> bool {
        self.calls().iter().any(|call| call.command.name.starts_with("eval"))
    }
}

impl Batch {
    pub(crate) fn new(database: usize, protocol: Protocol, units: Vec<Unit>) -> Self {
        let table = table_of(database);
        Self { table, protocol, needs_home: false, open: 0..units.len(), units: Arc::new(units) }
    }

    pub(crate) fn units(&self) -> &[Unit] {
        &self.units[self.open.clone()]
    }

    /// Calls `execute` with a list of the units. The usual single one needs no allocation.
    pub(crate) fn with_units<T>(&self, execute: &mut dyn FnMut(&[&Unit]) -> T) -> T {
        match self.units() {
            [unit] => execute(&[unit]),
            units => execute(&units.iter().collect::<Vec<_>>()),
        }
    }

    pub(crate) fn advance(&mut self, answered: usize) {
        self.open.start += answered;
    }

    pub(crate) fn first(&self, count: usize) -> Self {
        Self { open: self.open.start..self.open.start + count, ..self.clone() }
    }

    /// True if it takes or returns a cursor, which only the region that made it knows.
    pub(crate) fn has_cursor(&self) -> bool {
        self.units().iter().flat_map(Unit::calls).any(|call| call.command.name == "scan")
    }

    pub(crate) fn writes(&self) -> bool {
        self.units().iter().any(Unit::writes)
    }

    /// False if it needs neither the database nor its home.
    pub(crate) fn uses_keys(&self) -> bool {
        self.units().iter().any(|unit| {
            unit.names_versions()
                || unit.calls().iter().any(|call| call.command.access != Access::None)
        })
    }

    /// Returns the first keys that the commands name. A script may use others.
    pub(crate) fn keys(&self) -> Vec<Key> {
        let mut keys = Vec::new();
        for unit in self.units() {
            match unit {
                Unit::One(_) => {}
                Unit::Watch(watched) => keys.extend(watched),
                Unit::Multi { watched, .. } => keys.extend(watched.iter().step_by(2)),
            }
            for Call { command, request } in unit.calls() {
                keys.extend(command.keys_of(request));
            }
        }
        keys.into_iter().take(Change::ITEMS_MAX).filter_map(|key| item_key(key)).collect()
    }

    pub(crate) fn encode(&self, gate: Gate) -> Vec<u8> {
        let mut out = Vec::new();
        if gate.allows(RedisMessage::PROTOCOL_MIN) {
            out.push(if self.needs_home { FOR_HOME } else { FOR_ANY });
        }
        out.push(if self.protocol == Protocol::Resp2 { b'2' } else { b'3' });
        let named =
            |name: &str, arguments: &[Bytes]| [&[name.as_bytes().into()], arguments].concat();
        for unit in self.units() {
            match unit {
                Unit::One(call) => encode_request(&call.request, &mut out),
                Unit::Watch(keys) => encode_request(&named("WATCH", keys), &mut out),
                Unit::Multi { watched, calls } => {
                    encode_request(&named("MULTI", watched), &mut out);
                    for call in calls {
                        encode_request(&call.request, &mut out);
                    }
                    encode_request(&named("EXEC", &[]), &mut out);
                }
            }
        }
        out
    }

    /// The inverse of [`Self::encode`].
    pub(crate) fn decode(table: &str, mut body: &[u8]) -> Option<(Self, Publisher)> {
        let database = (0..DATABASES).find(|it| table_of(*it) == table)?;
        let needs_home = body.first() == Some(&FOR_HOME);
        let mut publisher = Publisher::Receiver;
        if let [FOR_HOME | FOR_ANY, rest @ ..] = body {
            publisher = Publisher::Sender;
            body = rest;
        }
        let protocol =
            if *body.split_off_first()? == b'2' { Protocol::Resp2 } else { Protocol::Resp3 };
        // The frame has bounded the body.
        let limits =
            RequestLimits { argument_bytes_max: usize::MAX, request_bytes_max: usize::MAX };
        let next = |body: &mut &[u8]| Parser::default().parse(body, limits).ok().flatten();
        let mut units = Vec::new();
        while units.is_empty() || !body.is_empty() {
            let request = next(&mut body)?;
            units.push(match &*request[0] {
                b"WATCH" => Unit::Watch(request[1..].to_vec()),
                b"MULTI" => {
                    let mut calls = Vec::new();
                    while let Some(request) = Some(next(&mut body)?).filter(|it| &*it[0] != b"EXEC")
                    {
                        calls.push(Call::parse(request)?);
                    }
                    Unit::Multi { watched: request[1..].to_vec(), calls }
                }
                _ => Unit::One(Call::parse(request)?),
            });
        }
        Some((Self { needs_home, ..Self::new(database, protocol, units) }, publisher))
    }
}

#[cfg(test)]
mod tests {
    use tombolo_replication::Catalog;

    use super::*;

    fn gate(protocol: u8) -> Gate {
        let mut catalog = Catalog::default();
        catalog.upgrade(protocol);
        catalog.gate()
    }

    #[test]
    fn a_forwarded_batch_keeps_its_bytes() {
        let body =
            "3*3|$5|MULTI|$1|k|$1|v|*2|$4|incr|$1|k|*1|$4|EXEC|*2|$3|GET|$0||*2|$5|WATCH|$1|k|"
                .replace('|', "\r\n");
        let (batch, publisher) = Batch::decode("redis-15", body.as_bytes()).unwrap();
        assert!(matches!(batch.units(), [Unit::Multi { .. }, Unit::One(_), Unit::Watch(_)]));
        assert_eq!(publisher, Publisher::Receiver);
        assert_eq!(batch.encode(gate(4)), body.as_bytes());
        for (first, needs_home) in [('A', false), ('H', true)] {
            let newer = format!("{first}{body}");
            let (batch, publisher) = Batch::decode("redis-15", newer.as_bytes()).unwrap();
            assert_eq!(batch.needs_home, needs_home);
            assert_eq!(publisher, Publisher::Sender);
            assert_eq!(batch.encode(gate(5)), newer.as_bytes());
            assert_eq!(batch.encode(gate(4)), body.as_bytes());
        }
        for (table, body) in [
            ("redis-16", &*body),
            ("redis-0", &body[..50]),
            ("redis-0", "2"),
            ("redis-0", "H"),
            ("redis-0", "2GET\n"),
        ] {
            assert!(Batch::decode(table, body.as_bytes()).is_none(), "{table} {body}");
        }
    }
}
