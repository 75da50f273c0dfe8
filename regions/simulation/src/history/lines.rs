//! A history is stored as JSON lines, one event each, so that it can be searched and checked again.

use std::io::{self, BufRead, Write};

use super::{ClientHistory, HistoryEvent};

/// An error from reading a history.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LineError {
    /// Reading failed.
    #[error("cannot read the history")]
    Read(#[from] io::Error),
    /// A line is not a valid event.
    #[error("line {line} of the history is not a valid event")]
    Event {
        /// The line number, from 1.
        line: usize,
        /// The parser's error.
        source: serde_json::Error,
    },
}

impl ClientHistory {
    /// Writes one event per line.
    pub fn write_lines(&self, to: &mut impl Write) -> io::Result<()> {
        for event in &self.events {
            serde_json::to_writer(&mut *to, event)?;
            to.write_all(b"\n")?;
        }
        Ok(())
    }

    /// Reads the output of [`Self::write_lines`].
    pub fn read_lines(from: impl BufRead) -> Result<Self, LineError> {
        let mut events: Vec<HistoryEvent> = Vec::new();
        for (text, line) in from.lines().zip(1..) {
            let event = serde_json::from_str(&text?);
            events.push(event.map_err(|source| LineError::Event { line, source })?);
        }
        Ok(Self { events })
    }
}

/// Serializes a value through `Display` and `FromStr`.
pub(super) mod by_name {
    use core::fmt::Display;
    use core::str::FromStr;

    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    pub(in crate::history) fn serialize<T: Display, S: Serializer>(
        value: &T,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_str(value)
    }

    pub(in crate::history) fn deserialize<'de, T, D>(deserializer: D) -> Result<T, D::Error>
    where
        T: FromStr<Err: Display>,
        D: Deserializer<'de>,
    {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

/// Serializes a consistency level by its name in requests.
pub(super) mod consistency {
    use serde::{Deserializer, Serializer};
    use tombolo_replication::Consistency;

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde hands it so")]
    pub(in crate::history) fn serialize<S: Serializer>(
        level: &Consistency,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(level.name())
    }

    pub(in crate::history) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Consistency, D::Error> {
        super::by_name::deserialize(deserializer)
    }
}

/// Serializes a version as a map from replica to highest sequence.
pub(super) mod vector {
    use std::collections::BTreeMap;

    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};
    use tombolo_causality::{ReplicaId, VersionVector};

    pub(in crate::history) fn serialize<S: Serializer>(
        vector: &VersionVector,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_map(vector.iter().map(|(replica, seq)| (replica.to_string(), seq)))
    }

    pub(in crate::history) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<VersionVector, D::Error> {
        let entries = BTreeMap::<String, u64>::deserialize(deserializer)?;
        let entry = |(replica, seq): (String, u64)| Ok((replica.parse::<ReplicaId>()?, seq));
        let entries: Result<VersionVector, _> = entries.into_iter().map(entry).collect();
        entries.map_err(|error: tombolo_causality::ParseReplicaError| D::Error::custom(error))
    }
}

/// Serializes an optional version.
pub(super) mod maybe_vector {
    use serde::{Deserializer, Serializer};
    use tombolo_causality::VersionVector;

    #[expect(clippy::ref_option, reason = "serde hands it so")]
    pub(in crate::history) fn serialize<S: Serializer>(
        vector: &Option<VersionVector>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        match vector {
            Some(vector) => super::vector::serialize(vector, serializer),
            None => serializer.serialize_none(),
        }
    }

    pub(in crate::history) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<VersionVector>, D::Error> {
        super::vector::deserialize(deserializer).map(Some)
    }
}

/// Serializes an optional dot in its display form.
pub(super) mod dot {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};
    use tombolo_causality::Dot;

    #[expect(clippy::ref_option, reason = "serde hands it so")]
    pub(in crate::history) fn serialize<S: Serializer>(
        dot: &Option<Dot>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        match dot {
            Some(dot) => serializer.collect_str(dot),
            None => serializer.serialize_none(),
        }
    }

    pub(in crate::history) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Dot>, D::Error> {
        let text = String::deserialize(deserializer)?;
        let dot = text
            .rsplit_once(':')
            .and_then(|(replica, seq)| Some(Dot::new(replica.parse().ok()?, seq.parse().ok()?)));
        dot.map(Some).ok_or_else(|| D::Error::custom(format!("invalid change id {text:?}")))
    }
}
