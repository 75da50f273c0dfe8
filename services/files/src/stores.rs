//! Other stores wrap their values to keep their types: 41 is `{"N":"41"}` in one, and `{"$numberInt":"41"}` in another.
//!
//! Each module here recognizes and unwraps the records of one. Numbers stay text throughout, so none is rounded. A type
//! stays wrapped if one string or number cannot hold its content.

pub(crate) mod couchdb;
mod date;
pub(crate) mod dynamodb;
pub(crate) mod geojson;
pub(crate) mod mongodb;
mod number;
#[cfg(test)]
mod tests;

use core::fmt;
use std::collections::BTreeMap;

use crate::fault::FileFault;
use crate::members::{JsonMembers, find};
use crate::omissions::Omissions;
use crate::unknown_members::UnknownMembers;

/// The origin of a file's records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ForeignStore {
    /// Extended JSON, as `mongoexport` writes it.
    MongoDb,
    /// Items with typed attributes.
    DynamoDb,
    /// Documents with revisions.
    CouchDb,
    /// The features of RFC 7946.
    GeoJson,
}

impl ForeignStore {
    /// Returns the store that writes such a record.
    pub(crate) fn of(record: &JsonMembers) -> Option<Self> {
        if couchdb::is_record(record) {
            Some(Self::CouchDb)
        } else if dynamodb::is_export_line(record) || dynamodb::is_item(record) {
            Some(Self::DynamoDb)
        } else if find(record, "_id").is_some() {
            Some(Self::MongoDb)
        } else {
            geojson::is_feature(record).then_some(Self::GeoJson)
        }
    }

    /// Returns the members in which its wrappers hold records.
    pub(crate) fn list_names(self) -> &'static [&'static str] {
        match self {
            Self::MongoDb => &[],
            Self::DynamoDb => &["Items"],
            Self::CouchDb => &["docs", "rows", "results"],
            Self::GeoJson => &["features"],
        }
    }

    /// Returns the other members that its programs write in a wrapper.
    pub(crate) fn wrapper_names(self) -> &'static [&'static str] {
        match self {
            Self::MongoDb => &[],
            Self::DynamoDb => &dynamodb::PAGE_MEMBERS,
            Self::CouchDb => &couchdb::PAGE_MEMBERS,
            Self::GeoJson => &["type", "name", "crs", "bbox"],
        }
    }

    /// Returns true if unwrapping removes a member of this name.
    pub(crate) fn is_type_name(self, name: &str) -> bool {
        match self {
            Self::MongoDb => name == "base64" || mongodb::TYPES.contains(&name),
            Self::DynamoDb => dynamodb::TYPES.contains(&name),
            Self::CouchDb | Self::GeoJson => false,
        }
    }

    /// Returns the fields of the key, judging by the first unwrapped record.
    pub(crate) fn default_key(self, record: &JsonMembers) -> Result<Vec<String>, FileFault> {
        match self {
            Self::MongoDb | Self::CouchDb => Ok(vec!["_id".to_owned()]),
            Self::DynamoDb => dynamodb::default_key(record),
            Self::GeoJson => geojson::default_key(record),
        }
    }
}

impl fmt::Display for ForeignStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::MongoDb => "MongoDB's extended JSON",
            Self::DynamoDb => "DynamoDB's JSON",
            Self::CouchDb => "CouchDB's documents",
            Self::GeoJson => "GeoJSON",
        })
    }
}

/// Something that a user must know about a value or a record.
///
/// A load counts what it cannot convert, and the records that hold no data. Skipped data is one of its [`Omissions`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Remark {
    NotFinite,
    StillWrapped,
    UnreadTypes,
    UnreadDate,
    ShortenedDate,
    DistantDate,
    Deleted,
    NotFound,
    Superseded,
    DroppedRevision,
    NoAncestry,
    NamedConflicts,
    Stub,
}

#[derive(Debug, Default)]
pub(crate) struct Remarks {
    counts: BTreeMap<Remark, u64>,
    pub(crate) omissions: Omissions,
    pub(crate) unknown: UnknownMembers,
}

impl Remarks {
    pub(crate) fn count(&mut self, remark: Remark) {
        *self.counts.entry(remark).or_default() += 1;
    }

    pub(crate) fn notes(&self) -> impl Iterator<Item = String> {
        let counts =
            self.counts.iter().map(|(remark, count)| format!("{}: {count}", remark.text()));
        counts.chain(self.unknown.note())
    }
}

impl Remark {
    fn text(self) -> &'static str {
        match self {
            Self::NotFinite => "NaN and infinities, loaded as strings",
            Self::StillWrapped => "values that stay wrapped, because JSON has no such type",
            Self::UnreadTypes => "rows with extended JSON, which --format mongodb would unwrap",
            Self::UnreadDate => "dates that are not ISO 8601, loaded as they are",
            Self::ShortenedDate => "dates that lose their digits below a millisecond",
            Self::DistantDate => "dates outside the years 0 to 9999, loaded as milliseconds",
            Self::Deleted => "deleted documents, skipped",
            Self::NotFound => "documents that the old server did not find, skipped",
            Self::Superseded => "replaced or deleted revisions, skipped",
            Self::DroppedRevision => {
                "documents that lose their _rev, which only a `revisions` table keeps"
            }
            Self::NoAncestry => {
                "edited documents without _revisions, which conflict with a device's older revision"
            }
            Self::NamedConflicts => "documents that name other leaves, which the file may lack",
            Self::Stub => "documents whose attachments have no data in the file",
        }
    }
}
