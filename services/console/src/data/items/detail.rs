//! One item: every region's copy side by side, and the writes behind its value.

use askama::Template;

use super::write::ItemForm;
use crate::context::Context;
use crate::data::difference::ValueDifference;
use crate::data::key;
use crate::data::model::{History, Item, ItemExt, Labelled, Table, item};
use crate::error::Error;
use crate::url::with_query;
use crate::view::{NavSection, PageResult, Rendered};

/// The differing fields that a copy's card names.
const FIELDS: usize = 8;

#[derive(Template)]
#[template(path = "data/item.html")]
struct Detail<'a> {
    cx: &'a Context,
    draft: ItemForm<'a>,
    /// The form of a patch, if the viewer may change this document.
    patch: Option<ItemForm<'a>>,
    item: Option<&'a Item>,
    /// The other regions, each with the URL of its copy.
    peers: Vec<(&'a str, String)>,
    history: History,
    conflicts_link: String,
    /// True if the item has changed since the operator typed the refused text.
    has_changed: bool,
}

#[derive(Template)]
#[template(path = "data/item_peer.html")]
struct PeerCopy<'a> {
    region: &'a str,
    copy: Result<Option<Item>, Error>,
    comparison: CopyComparison,
}

/// A peer's copy, measured against the copy that the page shows.
enum CopyComparison {
    Same,
    /// The values differ in these fields.
    OtherValue(ValueDifference),
    /// The versions differ, and the values are not known to.
    OtherVersion,
    Unreachable,
}

impl CopyComparison {
    /// `shown` is the version on the page. This region's copy `own` may have moved on since.
    fn of(shown: Option<&str>, own: Option<&Item>, peer: Option<&Item>) -> Self {
        let is_shown = |item: Option<&Item>| item.map(|item| item.version.as_str()) == shown;
        if is_shown(own) && own.map(Item::values) != peer.map(Item::values) {
            let [own, peer] = [own, peer].map(|item| item?.value.as_ref());
            Self::OtherValue(ValueDifference::between(own, peer, FIELDS))
        } else if is_shown(peer) {
            Self::Same
        } else {
            Self::OtherVersion
        }
    }

    /// The state, the badge's tone and the badge's text.
    fn words(&self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Same => ("same", "ok", "Same"),
            Self::OtherValue(_) => ("different", "warn", "Differs"),
            Self::OtherVersion => ("different", "warn", "Other version"),
            Self::Unreachable => ("unreachable", "bad", "No answer"),
        }
    }

    fn fields(&self) -> String {
        let Self::OtherValue(difference) = self else { return String::new() };
        let paths = difference.fields.iter().map(|field| field.path.as_str());
        paths.chain((difference.more > 0).then_some("…")).collect::<Vec<_>>().join(", ")
    }
}

pub(in crate::data) async fn show(cx: &Context) -> PageResult {
    let table = Table::requested(cx).await?;
    let key = cx.required("key")?;
    let item = item::read(cx, cx.region(), &table.name, key).await?;
    let mut history = item::read_history(cx, &table.name, key).await?;
    history.writes.sort_by_key(|write| !write.stands);
    let mut draft = ItemForm::of(&table, key, item.as_ref());
    let may_patch =
        table.has_fields() && item.is_some() && cx.is_writable() && cx.may_write_items();
    let mut patch = may_patch.then(|| ItemForm {
        text: String::new(),
        patch: "merge",
        ..ItemForm::of(&table, key, item.as_ref())
    });
    let mut has_changed = false;
    if cx.param("value").is_some() {
        let refused = ItemForm::submitted(cx, &table);
        if refused.patch.is_empty() {
            has_changed = cx.param("version").is_some_and(|version| version != draft.version);
            (draft.text, draft.floor, draft.ttl) = (refused.text, refused.floor, refused.ttl);
        } else {
            patch = Some(refused);
        }
    }
    let link = with_query(&draft.link("items/peer"), &[("version", draft.version)]);
    let peers = table.regions.iter().map(String::as_str).filter(|region| *region != cx.region());
    let peers = peers.map(|region| (region, with_query(&link, &[("region", region)]))).collect();
    let conflicts_link =
        with_query("conflicts?state=all", &[("table", &table.name), ("key", &key::shown(key))]);
    Rendered::page(
        NavSection::Items,
        "Item",
        &Detail {
            cx,
            draft,
            patch,
            item: item.as_ref(),
            peers,
            history,
            conflicts_link,
            has_changed,
        },
    )
}

/// The card with one peer's copy. It waits for the peer.
pub(in crate::data) async fn peer(cx: &Context) -> PageResult {
    let (region, table, key) = (cx.required("region")?, cx.required("table")?, cx.required("key")?);
    let own = item::read(cx, cx.region(), table, key).await?;
    let copy = item::read(cx, region, table, key).await;
    let comparison = match &copy {
        Ok(copy) => CopyComparison::of(cx.filled("version"), own.as_ref(), copy.as_ref()),
        Err(_) => CopyComparison::Unreachable,
    };
    Rendered::fragment(&PeerCopy { region, copy, comparison })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn item(version: &str, value: &str) -> Item {
        let rest = r#""key":"k","written_at":"","written_in":"a""#;
        serde_json::from_str(&format!(r#"{{"version":"{version}","value":{value},{rest}}}"#))
            .unwrap()
    }

    #[test]
    fn a_copy_is_the_same_only_with_the_shown_version_and_value() {
        let (shown, later, damaged) = (item("1", "null"), item("2", "7"), item("1", "8"));
        for (own, peer, expected) in [
            (&shown, Some(&shown), "Same"),
            (&shown, Some(&later), "Differs"),
            (&shown, Some(&damaged), "Differs"),
            (&shown, None, "Differs"),
            (&later, Some(&later), "Other version"),
            (&later, Some(&shown), "Same"),
        ] {
            assert_eq!(CopyComparison::of(Some("1"), Some(own), peer).words().2, expected);
        }
    }
}
