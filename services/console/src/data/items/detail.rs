//! One item: its value and its editor, the other regions' copies, and the writes behind the value.

use askama::Template;

use super::form::ItemForm;
use super::redis::{self, RedisPage};
use super::{explanation, merge};
use crate::context::Context;
use crate::data::difference::ValueDifference;
use crate::data::key;
use crate::data::model::{History, Item, ItemExt, Table, item};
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
    /// The form of a patch, if the viewer may change this document or set.
    patch: Option<ItemForm<'a>>,
    item: Option<&'a Item>,
    /// The other regions, each with the URL of its copy.
    peers: Vec<(&'a str, String)>,
    /// The elements of a Redis key that has no text to edit whole.
    elements: Option<RedisPage>,
    /// A large Redis key is shown without its writes.
    history: Option<History>,
    may_write: bool,
    /// The changes of others that the next save may overwrite, or nothing.
    reviewed: String,
    conflicts_link: String,
    /// True if the item has changed since the operator typed the refused text.
    has_changed: bool,
}

#[derive(Template)]
#[template(path = "data/item_peer.html")]
struct PeerCopy<'a> {
    region: &'a str,
    table: &'a Table,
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

/// Shows the item. After a `refusal`, the form keeps what the operator typed.
pub(in crate::data) async fn show(cx: &Context, refusal: Option<&Error>) -> PageResult {
    let table = Table::requested(cx).await?;
    let key = cx.required("key")?;
    let (item, elements) = redis::read_bounded(cx, &table, key).await?;
    let item = item.as_ref();
    let is_large = elements.as_ref().is_some_and(RedisPage::is_large);
    let mut history = None;
    if !is_large {
        let history = history.insert(item::read_history(cx, &table.name, key).await?);
        history.writes.sort_by_key(|write| !write.stands);
    }
    let draft = ItemForm::of(&table, key, item);
    let may_write = cx.is_writable() && cx.may_write(&table.name, key);
    let may_patch = may_write && draft.merges() && !table.has_strings();
    let patch = may_patch.then(|| {
        let mut patch = ItemForm::of(&table, key, None);
        patch.text.clear();
        patch.version = draft.version;
        patch.patch = if table.has_fields() { "merge" } else { "add" };
        patch
    });
    let link = with_query(&draft.link("items/peer"), &[("version", draft.version)]);
    let peers = table.regions.iter().map(String::as_str).filter(|region| *region != cx.region());
    let mut page = Detail {
        cx,
        draft,
        patch,
        item,
        peers: peers.map(|region| (region, with_query(&link, &[("region", region)]))).collect(),
        elements: elements
            .filter(|page| item.is_some_and(|item| page.is_binary() || !item.is_editable())),
        history,
        may_write,
        reviewed: String::new(),
        conflicts_link: with_query(
            "conflicts?state=all",
            &[("table", &table.name), ("key", &key::shown(key))],
        ),
        has_changed: false,
    };
    if let Some(refusal) = refusal.filter(|_| cx.param("value").is_some()) {
        page.keep(ItemForm::submitted(cx, &table), refusal);
    }
    Rendered::page(NavSection::Items, "Item", &page)
}

impl<'a> Detail<'a> {
    fn keep(&mut self, mut refused: ItemForm<'a>, refusal: &Error) {
        if !refused.patch.is_empty() {
            self.patch = Some(refused);
            return;
        }
        // The item shows the edit already, and a second save would add to its counters again.
        if refused.table.has_fields()
            && matches!(refusal, Error::Refused(problem) if problem.outcome == "applied_locally")
        {
            return;
        }
        let version = self.draft.version;
        self.has_changed = refused.version != version && !refused.is_counter();
        refused.version = version;
        if self.item.is_none() {
            refused.base = "";
        }
        if refusal.code() == Some(merge::CONTESTED) {
            self.reviewed =
                self.item.and_then(|item| merge::review(&refused, item)).unwrap_or_default();
        }
        self.draft = refused.keeping_deadline(self.item);
    }

    fn rule(&self) -> &'static str {
        explanation::rule(self.draft.table, self.item)
    }

    fn is_permanent(&self) -> bool {
        self.item.is_some() && self.draft.table.resolver == "first_write_wins"
    }
}

/// The card with one peer's copy. It waits for the peer.
pub(in crate::data) async fn peer(cx: &Context) -> PageResult {
    let region = cx.required("region")?;
    let table = &Table::requested(cx).await?;
    let key = cx.required("key")?;
    let (own, elements) = redis::read_bounded(cx, table, key).await?;
    let copy = if elements.is_some_and(|page| page.is_large()) {
        let page = redis::read_page(cx, region, &table.name, key, &[("limit", "1")]).await;
        page.map(|page| page.map(|(item, _)| item))
    } else {
        item::read(cx, region, &table.name, key).await
    };
    let comparison = match &copy {
        Ok(copy) => CopyComparison::of(cx.filled("version"), own.as_ref(), copy.as_ref()),
        Err(_) => CopyComparison::Unreachable,
    };
    Rendered::fragment(&PeerCopy { region, table, copy, comparison })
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
