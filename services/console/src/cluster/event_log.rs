//! The Events page: what all regions have seen of links, failovers, members and alarms.
//!
//! This page waits for peers, because the region merges their events.

use std::time::Duration;

use askama::Template;
use tombolo_bodies::cluster::UnreachableRegionBody;
use tombolo_bodies::events::{EventBody, EventsBody};

use crate::context::Context;
use crate::data::paging::{Pager, ROWS_MAX, with_filled};
use crate::data::{Choice, choices};
use crate::view::{NavSection, PageResult, Rendered};

#[derive(Template)]
#[template(path = "cluster/event_log.html")]
struct EventsPage {
    regions: Vec<Choice>,
    kinds: Vec<Choice>,
    events: Vec<EventBody>,
    unreachable: Vec<UnreachableRegionBody>,
    pager: Pager,
}

pub(super) async fn show(cx: &Context) -> PageResult {
    let [cursor, region, kind] =
        ["cursor", "region", "kind"].map(|name| (name, cx.param(name).unwrap_or_default()));
    let target =
        with_filled("/v1/events", &[cursor, region, kind, ("limit", &ROWS_MAX.to_string())]);
    let EventsBody { events, next, unreachable } = cx.get(&target).await?;
    let page = EventsPage {
        regions: choices(cx.members().await?, region.1),
        kinds: choices(["link", "failover", "member", "alarm"], kind.1),
        events,
        unreachable,
        pager: Pager::new(&with_filled("event-log", &[region, kind]), cx.filled("cursor"), next),
    };
    Ok(Rendered::page(NavSection::Events, "Events", &page)?.live_every(Duration::from_secs(2)))
}
