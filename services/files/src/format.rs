//! The formats that a user can name, where a file's content leaves a doubt.

use crate::stores::ForeignStore;

/// A way to read a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InputFormat {
    /// Items, saved answers, rows or an object of keys and values. Nothing is unwrapped.
    Json,
    /// One object of keys and values, whatever its members are named.
    Object,
    /// CSV or TSV.
    Table,
    /// The records of another store.
    Foreign(ForeignStore),
}

impl InputFormat {
    /// All formats, by their names on the command line.
    pub const NAMED: [(&str, Self); 8] = [
        ("json", Self::Json),
        ("object", Self::Object),
        ("csv", Self::Table),
        ("tsv", Self::Table),
        ("mongodb", Self::Foreign(ForeignStore::MongoDb)),
        ("dynamodb", Self::Foreign(ForeignStore::DynamoDb)),
        ("couchdb", Self::Foreign(ForeignStore::CouchDb)),
        ("geojson", Self::Foreign(ForeignStore::GeoJson)),
    ];
}
