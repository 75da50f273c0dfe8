//! Turns records into items: it unwraps each by the rules of its store, and takes its key.
//!
//! A key that appears twice shows that its field is no key, so the file is refused. Only a `revisions` table
//! takes several revisions of one CouchDB document.

use std::collections::VecDeque;
use std::io::{BufReader, Read};

use crate::fault::{FileFault, LocatedFault};
use crate::item::{FileItem, ItemContent, RowForm};
use crate::key_fields::take_key;
use crate::layout::RecordLayout;
use crate::members::{JsonMembers, find, listed_names, object};
use crate::omissions::Omissions;
use crate::position::TextPosition;
use crate::records::{FileObject, RecordReader};
use crate::seen_keys::SeenKeys;
use crate::source::ReadOptions;
use crate::stores::couchdb::{self, DumpedRevision};
use crate::stores::{ForeignStore, Remark, Remarks, dynamodb, geojson, mongodb};

/// The members with which a wrapper points to a further page.
const CURSORS: [&str; 4] = ["LastEvaluatedKey", "NextToken", "next", "pending"];

#[derive(Debug)]
pub(crate) struct RecordItems<R> {
    records: RecordReader<R>,
    layout: RecordLayout,
    /// The fields of the key. If the user names none, the first record decides.
    key: Vec<String>,
    keeps_revisions: bool,
    /// Items that are parsed but not yet returned.
    ready: VecDeque<FileItem>,
    /// The best revision so far of the CouchDB document that is being read.
    winner: Option<DumpedRevision>,
    /// The ids of the CouchDB documents that were skipped, and the keys of all items.
    keys: SeenKeys,
    form: RowForm,
    remarks: Remarks,
    /// The other members of the last wrapper.
    wrapper: JsonMembers,
}

impl<R: Read> RecordItems<R> {
    pub(crate) fn new(text: BufReader<R>, layout: RecordLayout, options: &ReadOptions) -> Self {
        Self {
            records: RecordReader::new(text, layout.list_name.clone()),
            layout,
            key: options.key.clone(),
            keeps_revisions: options.keeps_revisions,
            ready: VecDeque::new(),
            winner: None,
            keys: SeenKeys::default(),
            form: RowForm::default(),
            remarks: Remarks::default(),
            wrapper: Vec::new(),
        }
    }

    /// Notes for the user about the items read so far.
    pub(crate) fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if let Some(store) = self.layout.store {
            notes.push(match &self.key[..] {
                [] => format!("read as {store}"),
                key => format!("read as {store}, with the keys from {}", key.join(" and ")),
            });
        }
        if let Some(list) = &self.layout.list_name {
            notes.push(match &self.wrapper[..] {
                [] => format!("the records are in {list:?}"),
                rest => format!("the records are in {list:?}; not loaded: {}", listed_names(rest)),
            });
        }
        let is_set = |name: &&str| {
            find(&self.wrapper, name).is_some_and(|next| !matches!(next.as_str(), "null" | "0"))
        };
        if let Some(name) = CURSORS.into_iter().find(is_set) {
            notes.push(format!(
                "the file may hold only part of the data: its last page has {name:?}"
            ));
        }
        notes.extend(self.remarks.notes());
        notes.extend(self.keys.note());
        notes
    }

    pub(crate) fn omissions(&self) -> &Omissions {
        &self.remarks.omissions
    }

    pub(crate) fn next_item(&mut self) -> Result<Option<FileItem>, LocatedFault> {
        while self.ready.is_empty() {
            match self.records.next_object()? {
                Some(FileObject::Record(at, record)) => self.add_record(at, record)?,
                Some(FileObject::Wrapper(rest)) => self.add_wrapper(rest),
                None => {
                    self.add_winner()?;
                    break;
                }
            }
        }
        Ok(self.ready.pop_front())
    }

    fn add_wrapper(&mut self, rest: JsonMembers) {
        let known = self.layout.store.map(ForeignStore::wrapper_names).unwrap_or_default();
        self.remarks.unknown.count_others(&rest, known);
        self.wrapper = rest;
    }

    fn add_record(&mut self, at: TextPosition, record: JsonMembers) -> Result<(), LocatedFault> {
        let unwrapped = match self.layout.store {
            None => {
                if mongodb::has_types(&record) {
                    self.remarks.count(Remark::UnreadTypes);
                }
                Ok(record)
            }
            Some(ForeignStore::MongoDb) => mongodb::unwrap(record, &mut self.remarks),
            Some(ForeignStore::DynamoDb) => dynamodb::unwrap(record, &mut self.remarks),
            Some(ForeignStore::GeoJson) => geojson::check(record),
            Some(ForeignStore::CouchDb) => {
                if couchdb::is_id(&self.key, &record) {
                    self.key = vec![couchdb::ID.to_owned()];
                }
                let revisions = couchdb::revisions(at, record, &mut self.remarks);
                let mut revisions = revisions.map_err(|fault| fault.at(at))?.into_iter();
                return revisions.try_for_each(|revision| self.add_revision(revision));
            }
        };
        self.add_item(at, unwrapped.map_err(|fault| fault.at(at))?)
    }

    fn add_revision(&mut self, revision: DumpedRevision) -> Result<(), LocatedFault> {
        if self.keeps_revisions && revision.has_rev() {
            if self.key != [couchdb::ID] {
                return Err(FileFault::RevisionKey.at(revision.at));
            }
            self.ready.push_back(revision.into_item(&mut self.remarks)?);
            return Ok(());
        }
        if let Some(earlier) = self.winner.take_if(|earlier| earlier.id == revision.id) {
            let (winner, loser) =
                if revision.beats(&earlier) { (revision, earlier) } else { (earlier, revision) };
            loser.lose_to(&winner, &mut self.remarks);
            self.winner = Some(winner);
        } else {
            self.add_winner()?;
            self.winner = Some(revision);
        }
        Ok(())
    }

    fn add_winner(&mut self) -> Result<(), LocatedFault> {
        let Some(winner) = self.winner.take() else { return Ok(()) };
        if !winner.skip(self.keeps_revisions, &mut self.remarks) {
            let at = winner.at;
            let record = winner.into_record(&mut self.remarks);
            return self.add_item(at, record);
        }
        // Another place of the file may hold the deleted document as a live one.
        if self.key == [couchdb::ID] { self.remember(&winner.id, winner.at) } else { Ok(()) }
    }

    fn add_item(&mut self, at: TextPosition, mut record: JsonMembers) -> Result<(), LocatedFault> {
        let store = self.layout.store;
        if let Some(store) = store.filter(|_| self.key.is_empty()) {
            self.key = store.default_key(&record).map_err(|fault| fault.at(at))?;
        }
        let key = take_key(&mut record, &self.key, store).map_err(|fault| fault.at(at))?;
        let content = if store.is_some() {
            ItemContent::Value(object(&record))
        } else {
            self.form.check(&record).map_err(|fault| fault.at(at))?;
            if record.len() == 1 {
                self.remarks.unknown.count_in_siblings(&record);
            }
            ItemContent::from_members(record, at)?
        };
        let item = FileItem::new(at, key, content)?;
        self.remember(&item.key, at)?;
        self.ready.push_back(item);
        Ok(())
    }

    fn remember(&mut self, key: &str, at: TextPosition) -> Result<(), LocatedFault> {
        self.keys.insert(key, at).map_err(|twice| {
            let advice = match self.layout.store {
                Some(ForeignStore::DynamoDb) => "name both keys: --key PARTITION --key SORT",
                Some(ForeignStore::CouchDb) => {
                    "a `revisions` table takes several revisions of an id"
                }
                _ => return twice,
            };
            FileFault::Advised { fault: Box::new(twice.fault), advice }.at(at)
        })
    }
}
