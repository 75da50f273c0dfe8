//! A problem's detail is one sentence that stands alone.
//!
//! The layers below know tables by id and say "item not found". This module adds the names from the request.

use tombolo_region::TableError;
use tombolo_replication::leader::Condition;
use tombolo_replication::request::ErrorCode as Code;

use super::{Problem, TableComparison, excerpt};

/// The resource that a request names.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Subject<'a> {
    Item { table: &'a str, key: &'a str, expected: Expected },
    Table { table: &'a str, expected: Expected },
    Conflict { id: &'a str },
    Member { region: &'a str },
    Other,
}

/// The state that a request's condition expects, if it has one.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Expected {
    Absent,
    Present,
    Version,
}

impl Expected {
    pub(crate) fn by(condition: Option<&Condition>) -> Self {
        match condition {
            // Only the creation of a bounded counter has a condition that the request does not name.
            None | Some(Condition::Absent) => Self::Absent,
            Some(Condition::Present) => Self::Present,
            Some(_) => Self::Version,
        }
    }
}

impl Problem {
    /// Places the problem at an entry, which names `subject`.
    pub(crate) fn at(self, index: usize, subject: Subject<'_>) -> Self {
        Self::AtEntry { index, detail: self.detail(subject), problem: Box::new(self) }
    }

    /// Explains the problem to a person.
    pub(crate) fn detail(&self, subject: Subject<'_>) -> String {
        self.naming(subject).unwrap_or_else(|| capitalized(self.to_string()))
    }

    /// Explains the problem, and puts `prefix` before the path that the detail recommends.
    pub(super) fn detail_below(&self, prefix: &str, subject: Subject<'_>) -> String {
        let mut detail = self.detail(subject);
        let hint = match self.code() {
            Code::NoSuchRoute if matches!(self, Self::NoSuchRoute { .. }) => detail.find("/docs"),
            Code::NoSuchResolver => detail.rfind("/v1/resolvers"),
            _ => None,
        };
        if let Some(start) = hint {
            detail.insert_str(start, prefix);
        }
        detail
    }

    /// Returns a detail that names `subject`, if the problem is about it.
    fn naming(&self, subject: Subject<'_>) -> Option<String> {
        use Expected::{Absent, Present, Version};
        use Subject::{Conflict, Item, Member, Table};
        let quoted = |text| format!("{:?}", excerpt(text));
        Some(match (self.code(), subject) {
            (Code::NoSuchItem, Item { table, key, .. })
            | (Code::VersionMismatch, Item { table, key, expected: Present }) => {
                format!("Key {} not found in table {}", quoted(key), quoted(table))
            }
            (Code::VersionMismatch, Item { key, expected: Absent, .. }) => {
                format!("Key {} already exists", quoted(key))
            }
            (Code::VersionMismatch, Item { key, expected: Version, .. }) => {
                format!("Key {} does not have that version", quoted(key))
            }
            (
                Code::AllowanceExhausted
                | Code::AlreadyWritten
                | Code::BadPointer
                | Code::BelowFloor
                | Code::CounterOverflow
                | Code::ExpiryUnsupported
                | Code::Immutable
                | Code::TooManySiblings
                | Code::ValueTooLarge
                | Code::WrongTypeOperation
                | Code::WrongValue,
                Item { table, key, .. },
            ) => format!("Key {} in table {}: {self}", quoted(key), quoted(table)),
            (_, Table { table, .. }) if matches!(self, Self::Table(TableError::Gone)) => {
                format!("Table {} was dropped by a concurrent request", quoted(table))
            }
            (Code::NoSuchTable, Item { table, .. } | Table { table, .. })
            | (Code::VersionMismatch, Table { table, expected: Present }) => {
                format!("Table {} not found", quoted(table))
            }
            (Code::VersionMismatch, Table { table, expected: Absent }) => {
                format!("Table {} already exists", quoted(table))
            }
            (Code::VersionMismatch, Table { table, expected: Version }) => {
                format!("Table {} does not have that version", quoted(table))
            }
            (Code::TableExists, Table { table, .. }) => {
                let differences =
                    self.comparison().map(TableComparison::sentences).unwrap_or_default();
                format!(
                    "Table {} already exists with a different definition{differences}",
                    quoted(table)
                )
            }
            (Code::StrongNeedsHome, Item { table, .. } | Table { table, .. }) => format!(
                "Table {} has no home region; this request needs a leader_follower table",
                quoted(table)
            ),
            (Code::NoSuchConflict, Conflict { id }) => format!("Conflict {} not found", quoted(id)),
            (Code::NoSuchMember, Member { region }) => {
                format!("Region {} is not a member of this cluster", quoted(region))
            }
            (Code::LastMember, Member { region }) => {
                format!("Region {} is the last member and cannot be removed", quoted(region))
            }
            _ => return None,
        })
    }
}

impl TableComparison {
    /// Returns a sentence for each difference, to be appended to a detail.
    fn sentences(&self) -> String {
        let mut text = String::new();
        for difference in &self.differences {
            text.extend([". ", &difference.detail]);
        }
        if self.patch.is_some() {
            text.push_str(". Make the safe changes with PATCH or `tombolo tables apply`");
        }
        text
    }
}

/// Capitalizes the first word, unless it is code such as `w=5`.
fn capitalized(mut text: String) -> String {
    let is_word = text
        .split(' ')
        .next()
        .is_some_and(|word| word.bytes().all(|byte| byte.is_ascii_lowercase()));
    if let Some(first) = text.get_mut(..1).filter(|_| is_word) {
        first.make_ascii_uppercase();
    }
    text
}

#[cfg(test)]
mod tests {
    use tombolo_causality::RegionId;
    use tombolo_region::{RequestError, RouteError, Shortfall};

    use super::*;

    #[test]
    fn a_key_is_quoted_escaped_and_cut() {
        let key = format!("\"\n{}", "k".repeat(100));
        let item = Subject::Item { table: "t", key: &key, expected: Expected::Version };
        let expected = format!(r#"Key "\"\n{}…" not found in table "t""#, "k".repeat(78));
        assert_eq!(Problem::NoSuchItem.detail(item), expected);
    }

    #[test]
    fn a_region_in_trouble_is_named_with_its_cause() {
        let detail = |error: RequestError| Problem::from(error).detail(Subject::Other);
        let [us, eu] = ["us-east", "eu-west"].map(|name| RegionId::new(name).unwrap());
        let home = |cause: &str| RequestError::HomeUnavailable { home: eu, cause: cause.into() };
        assert_eq!(
            detail(home("the link is paused")),
            "Home region eu-west is unreachable: the link is paused"
        );
        assert_eq!(
            detail(home("its disk is full")),
            "Home region eu-west is unavailable: its disk is full"
        );
        assert_eq!(
            detail(RouteError::TooOld { peer: eu, staleness_ms_max: 10 }.into()),
            "Lag from eu-west exceeds max_staleness_ms=10"
        );
        let causes = [(eu, "it is stopping".to_owned())].into();
        let shortfall = Shortfall { needed: 2, received: vec![us], causes };
        assert_eq!(
            detail(RequestError::QuorumUnavailable(shortfall)),
            "Quorum not reached: 1 of 2 required regions answered (us-east); eu-west: it is stopping"
        );
    }
}
