//! A load must not leave anything out in silence. So it counts what it skips or cannot convert, and says so.

use std::collections::BTreeMap;

/// Something that a user must know about a value or a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Remark {
    NotFinite,
    StillWrapped,
    UnreadTypes,
    Deleted,
    Design,
    Local,
    NotFound,
    LosingRevision,
    DroppedRevision,
    NoAncestry,
    NamedConflicts,
    Stub,
}

#[derive(Debug, Default)]
pub(crate) struct Remarks(BTreeMap<Remark, u64>);

impl Remarks {
    pub(crate) fn count(&mut self, remark: Remark) {
        *self.0.entry(remark).or_default() += 1;
    }

    pub(crate) fn notes(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|(remark, count)| format!("{}: {count}", remark.text()))
    }
}

impl Remark {
    fn text(self) -> &'static str {
        match self {
            Self::NotFinite => "NaN and infinities, loaded as strings",
            Self::StillWrapped => "values that stay wrapped, because JSON has no such type",
            Self::UnreadTypes => "rows with extended JSON, which --format mongodb would unwrap",
            Self::Deleted => "deleted documents, skipped",
            Self::Design => "design documents, skipped",
            Self::Local => "local documents, skipped",
            Self::NotFound => "documents that the old server did not find, skipped",
            Self::LosingRevision => "losing revisions, skipped",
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
