//! A JSON file does not say who wrote it, so its first object decides how all of it is read.
//!
//! A load that misreads a file and reports success is worse than one that refuses it. So one layout holds for the whole
//! file, and a later record that does not fit is an error.
//!
//! The first object is an item, a record of another store, a wrapper around records, or an object of keys and values.
//! If it could be either of the last two, the file is refused until the user names a key or a format.

mod sample;
#[cfg(test)]
pub(crate) mod tests;
mod wrapper;

use std::io::{BufReader, Read};

use self::sample::ObjectSample;
use crate::fault::{FileFault, LocatedFault};
use crate::key_fields::has_key;
use crate::members::{JsonMembers, find, other_response};
use crate::records::{FileObject, RecordReader};
use crate::source::{InputFormat, ReadOptions};
use crate::stores::{ForeignStore, couchdb, dynamodb, geojson, mongodb};

/// Wrappers that are known even without a record: their list, another member, and their store.
const KNOWN_WRAPPERS: [(&str, &str, ForeignStore); 5] = [
    ("rows", "total_rows", ForeignStore::CouchDb),
    ("results", "last_seq", ForeignStore::CouchDb),
    ("docs", "new_edits", ForeignStore::CouchDb),
    ("docs", "bookmark", ForeignStore::CouchDb),
    ("Items", "ScannedCount", ForeignStore::DynamoDb),
];

/// The way to read a JSON file.
#[derive(Clone, Debug)]
pub(crate) enum FileLayout {
    /// This store's own forms.
    Items,
    /// One object of keys and values.
    Object,
    Records(RecordLayout),
}

/// The kind and the place of a file's records.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecordLayout {
    /// `None` for plain rows.
    pub(crate) store: Option<ForeignStore>,
    /// The member of a wrapper that holds them.
    pub(crate) list_name: Option<String>,
}

impl FileLayout {
    /// Examines the text that `open` gives from its start.
    pub(crate) fn detect<R: Read>(
        open: impl Fn() -> Result<BufReader<R>, LocatedFault>,
        options: &ReadOptions,
    ) -> Result<Self, LocatedFault> {
        let (sample, named) = match options.format {
            Some(InputFormat::Object) => return Ok(Self::Object),
            Some(InputFormat::Json | InputFormat::Table) => (None, None),
            Some(InputFormat::Foreign(store)) => (ObjectSample::read(open()?)?, Some(store)),
            None => (ObjectSample::read(open()?)?, None),
        };
        let mut layout = match &sample {
            Some(sample) => RecordLayout::of(sample, options),
            None => RecordLayout::default(),
        };
        if named.is_some() {
            layout.store = named;
        } else if layout.store == Some(ForeignStore::MongoDb)
            && !options.key.is_empty()
            && are_plain_rows(RecordReader::new(open()?, layout.list_name.clone()))?
        {
            // Plain rows may have an `_id` too.
            layout.store = None;
        }
        if layout.store.is_some() || !options.key.is_empty() {
            return Ok(Self::Records(layout));
        }
        if let Some(sample) = sample {
            check_items(&sample.members).map_err(|fault| fault.at(sample.at))?;
        }
        Ok(Self::Items)
    }
}

impl RecordLayout {
    fn of(sample: &ObjectSample, options: &ReadOptions) -> Self {
        let first = &sample.members;
        let wants_records = !options.key.is_empty() || options.format.is_some();
        let is_keyed = has_key(first, &options.key);
        // The first of several objects may be a row that lacks its key.
        let may_wrap = |layout: &Self| {
            let is_customary = layout.list_name.as_deref().is_some_and(wrapper::is_content_name);
            wants_records && (sample.is_alone || is_customary)
        };
        let bare = |store| Self { store, list_name: None };
        match ForeignStore::of(first) {
            Some(store) if couchdb::is_pouchdb_header(first) => Self::listed(Some(store), "docs"),
            // `{"a":{"S":"x"}}` is an object of items as well.
            Some(ForeignStore::DynamoDb)
                if sample.is_alone && !wants_records && !dynamodb::is_export_line(first) =>
            {
                bare(None)
            }
            // A row of a bug tracker may have the type "Feature" too.
            Some(ForeignStore::GeoJson) if is_keyed && find(first, "geometry").is_none() => {
                bare(None)
            }
            Some(store) => bare(Some(store)),
            // Several collections that each have the key are rows themselves.
            None if geojson::is_collection(first) && (sample.is_alone || !is_keyed) => {
                Self::listed(Some(ForeignStore::GeoJson), "features")
            }
            // A row that has a `value` is in this store's own form.
            None if is_keyed && find(first, "value").is_some() => bare(None),
            None if is_keyed => bare(store_by_values(first)),
            None if dynamodb::holds_item(first) && find(first, "key").is_none() => {
                bare(Some(ForeignStore::DynamoDb))
            }
            None => Self::of_known_wrapper(first)
                .or_else(|| Self::of_any_wrapper(first).filter(may_wrap))
                .unwrap_or_default(),
        }
    }

    fn listed(store: Option<ForeignStore>, name: &str) -> Self {
        Self { store, list_name: Some(name.to_owned()) }
    }

    fn of_known_wrapper(object: &JsonMembers) -> Option<Self> {
        object.iter().find_map(|(name, list)| {
            let records = wrapper::records(list).unwrap_or_default();
            let store = match records.iter().find_map(ForeignStore::of) {
                // The documents for `_bulk_docs` need no revision.
                Some(ForeignStore::MongoDb)
                    if records.iter().all(|record| store_by_values(record).is_none()) =>
                {
                    (name == "docs").then_some(ForeignStore::CouchDb)?
                }
                Some(store) => store,
                None if records.iter().all(|row| find(row, "error").is_some())
                    && (list.as_str() == "[]" || !records.is_empty()) =>
                {
                    let mut known = KNOWN_WRAPPERS.into_iter();
                    let (.., store) = known
                        .find(|(list, mark, _)| list == name && find(object, mark).is_some())?;
                    store
                }
                None => return None,
            };
            store.list_names().contains(&name.as_str()).then(|| Self::listed(Some(store), name))
        })
    }

    /// Finds the only list of records in `object`.
    fn of_any_wrapper(object: &JsonMembers) -> Option<Self> {
        let mut lists =
            object.iter().filter_map(|(name, list)| Some((name, wrapper::records(list)?)));
        match (lists.next(), lists.next()) {
            (Some((name, records)), None) => {
                let store = ForeignStore::of(&records[0]).or_else(|| store_by_values(&records[0]));
                Some(Self::listed(store, name))
            }
            (None, _) => wrapper::content_name(object).map(|name| Self::listed(None, name)),
            _ => None,
        }
    }
}

fn store_by_values(record: &JsonMembers) -> Option<ForeignStore> {
    mongodb::has_types(record).then_some(ForeignStore::MongoDb)
}

/// Returns true if no record names a type of extended JSON, or has only its key.
fn are_plain_rows(mut records: RecordReader<impl Read>) -> Result<bool, LocatedFault> {
    while let Some(object) = records.next_object()? {
        if let FileObject::Record(_, record) = object
            && (mongodb::has_types(&record) || record.len() == 1)
        {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Refuses a first object whose members are probably no items.
fn check_items(first: &JsonMembers) -> Result<(), FileFault> {
    let names: Vec<_> = first.iter().map(|(name, _)| name.as_str()).collect();
    let is_page = matches!(names[..], ["items", ..] | ["next" | "examined", "items", ..])
        && find(first, "items").is_some_and(|items| items.as_str().starts_with('['))
        && find(first, "next").is_none_or(|next| next.as_str().starts_with(['"', 'n']));
    // The reader of items judges these itself.
    if is_page || names.contains(&"key") || other_response(first).is_some() {
        return Ok(());
    }
    if geojson::is_geometry(first) {
        return Err(FileFault::NoFeature);
    }
    if dynamodb::is_change(first) {
        return Err(FileFault::OtherAnswer {
            what: "an incremental export of DynamoDB; make a full one",
        });
    }
    if names.contains(&"Count") && names.contains(&"ScannedCount") && !names.contains(&"Items") {
        return Err(FileFault::OtherAnswer { what: "a count of DynamoDB, without its items" });
    }
    if ["indexes", "uuid"].iter().all(|name| names.contains(name))
        && (names.contains(&"collectionName") || names.contains(&"options"))
    {
        return Err(FileFault::OtherAnswer {
            what: "the metadata of mongodump; export the collection with mongoexport",
        });
    }
    if names == ["error", "reason"] {
        return Err(FileFault::OtherAnswer { what: "an error of CouchDB" });
    }
    let Some(name) = wrapper::content_name(first) else { return Ok(()) };
    let list_name = RecordLayout::of_any_wrapper(first).and_then(|layout| layout.list_name);
    let is_list = find(first, name).and_then(wrapper::records).is_some();
    let remedy = if is_list && list_name.as_deref() == Some(name) {
        "load them with --key FIELD"
    } else {
        "extract them with a program such as jq"
    };
    Err(FileFault::Wrapper { name: name.to_owned(), remedy })
}
