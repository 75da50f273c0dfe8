//! The pages on the cluster's health and configuration.

pub(crate) mod alarms;
mod event_log;
mod latency;
mod links;
mod map;
mod members;
mod overview;
pub(crate) mod remedies;
mod resources;
mod settings;
mod spaces;
pub(crate) mod status;
mod storage;
mod tone;

use tombolo_findings::Finding;

use self::links::LinkOperation;
use crate::console::AlarmHeading;
use crate::context::{Context, Method};
use crate::error::Error;
use crate::view::PageResult;

/// Runs the page or action at `path`, if it is one of these.
pub(crate) async fn route(cx: &Context, method: Method, path: &str) -> Option<PageResult> {
    Some(match (method, path) {
        (Method::Get, "overview") => overview::show(cx).await,
        (Method::Get, "links") => links::show(cx).await,
        (Method::Get, "links/pause") => links::confirm_pause(cx).await,
        (Method::Post, "links/pause") => links::act(cx, LinkOperation::Pause).await,
        (Method::Post, "links/resume") => links::act(cx, LinkOperation::Resume).await,
        (Method::Post, "links/resync") => links::act(cx, LinkOperation::Resync).await,
        (Method::Get, "event-log") => event_log::show(cx).await,
        (Method::Get, "latency") => latency::show(cx).await,
        (Method::Get, "charts") => latency::charts(cx).await,
        (Method::Get, "map" | "members" | "members/add") => members::show(cx).await,
        (Method::Get, "members/command") => members::command(cx),
        (Method::Post, "members/add") => members::add(cx).await,
        (Method::Get, "members/remove") => members::confirm_removal(cx).await,
        (Method::Post, "members/remove") => members::remove(cx).await,
        (Method::Get, "members/promote") => members::confirm_promotion(cx).await,
        (Method::Post, "members/promote") => members::promote(cx).await,
        (Method::Get, "storage") => storage::show(cx).await,
        (Method::Get, "settings") => settings::show(cx).await,
        (Method::Get, "spaces") => spaces::show(cx).await,
        (Method::Get, "spaces/tables") => spaces::tables(cx).await,
        _ => return None,
    })
}

pub(crate) async fn alarm_headings(cx: &Context) -> Result<Vec<AlarmHeading>, Error> {
    let heading = |alarm: Finding| AlarmHeading {
        is_critical: alarm.is_error(),
        id: alarm.id,
        title: alarm.title,
    };
    Ok(alarms::read_own(cx).await?.into_iter().map(heading).collect())
}
