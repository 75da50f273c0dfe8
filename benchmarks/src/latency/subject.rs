//! Defines the subjects to write: each measured data type with each of its resolvers.
//!
//! Every write creates a new item, so a reader can identify it and writes never conflict.

use serde_json::{Value, json};

use crate::load::{self, WriteNumber};

/// A data type under a resolver; each has a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct MeasuredType {
    data_type: DataType,
    resolver: &'static str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DataType {
    Register,
    Counter,
    Set,
    Flag,
}

/// A write request, without its server.
#[derive(Debug, Clone)]
pub(super) struct SubjectWrite {
    pub(super) method: &'static str,
    pub(super) path: String,
    pub(super) body: String,
    /// The item's value after the write.
    pub(super) value: Value,
}

pub(super) const SUBJECTS: [MeasuredType; 10] = [
    subject(DataType::Register, "last_write_wins"),
    subject(DataType::Register, "first_write_wins"),
    subject(DataType::Register, "siblings"),
    subject(DataType::Register, "max"),
    subject(DataType::Register, "min"),
    subject(DataType::Counter, "merge"),
    subject(DataType::Set, "add_wins"),
    subject(DataType::Set, "remove_wins"),
    subject(DataType::Flag, "enable_wins"),
    subject(DataType::Flag, "disable_wins"),
];

const fn subject(data_type: DataType, resolver: &'static str) -> MeasuredType {
    MeasuredType { data_type, resolver }
}

impl MeasuredType {
    /// Returns a label with the data type and resolver.
    pub(super) fn name(self) -> String {
        format!("{}, {}", self.type_name(), self.resolver)
    }

    /// Returns the table's path.
    pub(super) fn table(self) -> String {
        format!("/v1/tables/{}_{}", self.type_name(), self.resolver)
    }

    pub(super) fn definition(self) -> String {
        json!({"type": self.type_name(), "resolver": self.resolver}).to_string()
    }

    /// Builds the `nth` write of `region`, counted from 1.
    pub(super) fn write(self, region: &str, nth: u64) -> SubjectWrite {
        let (method, body, value) = match self.data_type {
            DataType::Register => {
                let body = load::value(WriteNumber(nth));
                let value = serde_json::from_str(&body).unwrap_or_default();
                ("PUT", body, value)
            }
            DataType::Counter => ("PATCH", json!({"increment": nth}).to_string(), json!(nth)),
            DataType::Set => ("PATCH", json!({"add": [nth]}).to_string(), json!([nth])),
            DataType::Flag => ("PATCH", json!({"enable": true}).to_string(), json!(true)),
        };
        let path = format!("{}/items/{region}-{nth}", self.table());
        SubjectWrite { method, path, body, value }
    }

    fn type_name(self) -> &'static str {
        match self.data_type {
            DataType::Register => "register",
            DataType::Counter => "counter",
            DataType::Set => "set",
            DataType::Flag => "flag",
        }
    }
}
