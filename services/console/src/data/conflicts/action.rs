//! The three ways to settle a conflict, and the effect that each would have.

use crate::context::Context;
use crate::data::json::Json;
use crate::data::model::{Conflict, ConflictExt, Labelled, Replaced};
use crate::error::Error;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SettlementKind {
    Restore,
    Dismiss,
    Undo,
}

/// The preview of a settlement.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct SettlementPreview {
    pub(super) words: &'static str,
    /// The value that the words introduce.
    pub(super) value: Option<Json>,
}

impl SettlementKind {
    pub(super) const ALL: [Self; 3] = [Self::Restore, Self::Dismiss, Self::Undo];

    pub(super) fn requested(cx: &Context) -> Result<Self, Error> {
        let found = Self::ALL.into_iter().find(|action| cx.param("action") == Some(action.name()));
        found.ok_or_else(|| Error::Input("The action must be restore, dismiss or undo.".to_owned()))
    }

    /// The actions that can succeed on `conflict`.
    pub(super) fn possible(conflict: &Conflict) -> Vec<Self> {
        Self::ALL.into_iter().filter(|action| action.obstacle(conflict).is_none()).collect()
    }

    /// The word in the contract and on the command line.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Restore => "restore",
            Self::Dismiss => "dismiss",
            Self::Undo => "undo",
        }
    }

    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Restore => "Restore",
            Self::Dismiss => "Dismiss",
            Self::Undo => "Undo",
        }
    }

    pub(super) fn past(self) -> &'static str {
        match self {
            Self::Restore => "restored",
            Self::Dismiss => "dismissed",
            Self::Undo => "reopened",
        }
    }

    /// The reason why the region would refuse, if the record shows one.
    pub(super) fn obstacle(self, conflict: &Conflict) -> Option<&'static str> {
        match (self, conflict.is_open()) {
            (Self::Undo, true) => Some("The conflict is open, so there is nothing to undo."),
            (Self::Restore | Self::Dismiss, false) => {
                Some("The conflict is already restored or dismissed.")
            }
            (Self::Restore, _) if conflict.resolver == "first_write_wins" => {
                Some("Items of a first_write_wins table cannot be changed.")
            }
            (Self::Restore, _) if conflict.reason.ends_with("_than_standing") => {
                Some("The value would lose the conflict again.")
            }
            _ => None,
        }
    }

    pub(super) fn effect(self, conflict: &Conflict, replaced: &[Replaced]) -> SettlementPreview {
        let returning: Vec<_> = replaced.iter().filter(|it| it.conflict == conflict.id).collect();
        let (lost, kept) = (conflict.lost.value.as_ref(), conflict.kept.value.as_ref());
        let is_element = conflict.element().is_some();
        let is_part = !conflict.path.is_empty();
        let (words, value) = match (self, lost) {
            (Self::Restore, _) if conflict.revision.is_some() => {
                ("This value will be written as a new revision. It cannot be undone:", lost)
            }
            (Self::Dismiss, _) if conflict.revision.is_some() => {
                ("The losing revision will be deleted, on devices too. It cannot be undone.", None)
            }
            (Self::Restore, Some(_)) if is_element => ("This element will be added:", lost),
            (Self::Restore, None) if is_element => ("This element will be removed:", kept),
            (Self::Restore, Some(_)) if is_part && conflict.lost.label().is_some() => {
                ("Only this element changes, to this value:", lost)
            }
            (Self::Restore, Some(_)) if is_part => {
                ("Only this part of the document changes, to this value:", lost)
            }
            (Self::Restore, None) if is_part => {
                ("Only this part of the document will be deleted.", None)
            }
            (Self::Restore, Some(_)) => ("This value will be written:", lost),
            (Self::Restore, None) => ("The item will be deleted.", None),
            (Self::Dismiss, _) => ("The value stays as it is, and the conflict closes.", None),
            (Self::Undo, _) if returning.len() == 1 => match returning[0].value.as_ref() {
                None if is_part => ("The conflict reopens, and this part is deleted again.", None),
                None => ("The conflict reopens, and the item is deleted again.", None),
                value => ("The conflict reopens, and this value comes back:", value),
            },
            (Self::Undo, _) if conflict.state == "restored" => (
                "The conflict reopens. The item returns to its value before the restore, unless it \
                 was written since.",
                None,
            ),
            (Self::Undo, _) => {
                ("The conflict reopens, and the resolver considers the lost write again.", None)
            }
        };
        SettlementPreview { words, value: value.cloned() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::tests::conflict;

    fn restoring(conflict: &Conflict) -> String {
        let SettlementPreview { words, value } = SettlementKind::Restore.effect(conflict, &[]);
        format!("{words}{}", value.as_ref().map_or("", Json::as_str))
    }

    fn open() -> Conflict {
        serde_json::from_str(&conflict("1", "k").to_string()).unwrap()
    }

    #[test]
    fn a_preview_tells_null_from_a_deletion_and_an_element_from_the_item() {
        let mut conflict = open();
        assert_eq!(restoring(&conflict), "This value will be written:null");
        conflict.lost.value = None;
        assert_eq!(restoring(&conflict), "The item will be deleted.");
        conflict.path = "/7".to_owned();
        assert_eq!(restoring(&conflict), "Only this part of the document will be deleted.");
        conflict.resolver = "add_wins".to_owned();
        assert_eq!(restoring(&conflict), "This element will be removed:7");
        conflict.revision = Some("2-a".to_owned());
        assert!(restoring(&conflict).contains("cannot be undone"));
    }

    #[test]
    fn an_undo_shows_the_value_that_its_own_restore_replaced() {
        let replaced = r#"[{"conflict":"2","value":5,"region":"a","written_at":""},
            {"conflict":"1","value":6.0,"region":"a","written_at":""}]"#;
        let replaced: Vec<Replaced> = serde_json::from_str(replaced).unwrap();
        let conflict = Conflict { state: "restored".into(), ..open() };
        assert_eq!(
            SettlementKind::Undo.effect(&conflict, &replaced).value.unwrap().as_str(),
            "6.0"
        );
        assert_eq!(SettlementKind::Undo.effect(&conflict, &replaced[..1]).value, None);
    }

    #[test]
    fn only_actions_that_can_succeed_are_offered() {
        for (conflict, expected) in [
            (open(), &[SettlementKind::Restore, SettlementKind::Dismiss][..]),
            (Conflict { state: "dismissed".into(), ..open() }, &[SettlementKind::Undo]),
            (
                Conflict { resolver: "first_write_wins".into(), ..open() },
                &[SettlementKind::Dismiss],
            ),
            (
                Conflict { reason: "lower_than_standing".into(), ..open() },
                &[SettlementKind::Dismiss],
            ),
        ] {
            assert_eq!(SettlementKind::possible(&conflict), expected);
        }
    }
}
