//! Reads a paginated list to its end or to a limit.

use std::collections::BTreeSet;

use serde_json::value::RawValue;
use tombolo_bodies::items::PageBody;

use crate::client::{Address, CliClient, RestCall, RestTarget};
use crate::failure::CliError;

#[derive(Debug)]
pub(super) struct Paginator {
    resource: RestTarget,
    page_items: u64,
    remaining: u64,
    next: NextPage,
    /// The regions whose entries were missing from a page.
    pub(super) unreachable: BTreeSet<String>,
}

#[derive(Debug)]
enum NextPage {
    First,
    At(String),
    End,
}

impl Paginator {
    /// Reads at most `limit` items of `resource`, `page_items` per request. The region refuses a limit of
    /// zero.
    pub(super) fn new(resource: RestTarget, page_items: u64, limit: Option<u64>) -> Self {
        Self {
            resource,
            page_items,
            remaining: limit.unwrap_or(u64::MAX),
            next: NextPage::First,
            unreachable: BTreeSet::new(),
        }
    }

    /// Fetches the next page, which may be empty. Returns `None` after the last.
    pub(super) fn next_page(
        &mut self,
        client: &CliClient,
        url: &Address,
    ) -> Result<Option<Vec<Box<RawValue>>>, CliError> {
        let limit = self.remaining.min(self.page_items).to_string();
        let resource = self.resource.clone().with("limit", &limit);
        let resource = match &self.next {
            NextPage::First => resource,
            NextPage::At(cursor) => resource.with("cursor", cursor),
            NextPage::End => return Ok(None),
        };
        let page: PageBody<_> = client.send(RestCall::new("GET", url, resource))?.read()?;
        self.unreachable.extend(page.unreachable);
        let items = u64::try_from(page.items.len()).unwrap_or(u64::MAX);
        self.remaining = self.remaining.saturating_sub(items);
        self.next = match page.next {
            Some(cursor) if self.remaining > 0 => NextPage::At(cursor),
            _ => NextPage::End,
        };
        Ok(Some(page.items))
    }
}
