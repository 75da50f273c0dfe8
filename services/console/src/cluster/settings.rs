//! The Settings page: every setting with its source, and the differences between regions.

use askama::Template;
use tombolo_bodies::settings::{SettingBody, SettingsBody};

use crate::context::Context;
use crate::format;
use crate::peer_cache::Cached;
use crate::view::{NavSection, PageResult, Rendered};

/// A setting whose value differs between regions.
struct SettingDifference<'a> {
    own: &'a SettingBody,
    /// The setting in each peer; `None` if the peer's release lacks it.
    others: Vec<Option<&'a SettingBody>>,
}

#[derive(Template)]
#[template(path = "cluster/settings.html")]
struct SettingsPage<'a> {
    cx: &'a Context,
    shown: Vec<&'a SettingBody>,
    peers: Vec<&'a str>,
    /// Notes on peers whose settings are missing or old.
    gaps: Vec<String>,
    unexpected: Vec<SettingDifference<'a>>,
    expected: Vec<SettingDifference<'a>>,
}

pub(super) async fn show(cx: &Context) -> PageResult {
    let SettingsBody { settings } = cx.get("/v1/settings").await?;
    let mut peers = Vec::new();
    let mut gaps = Vec::new();
    for peer in cx.members().await?.into_iter().filter(|name| name != cx.region()) {
        let cached = cx.cached::<SettingsBody>(&peer, "/v1/settings");
        gaps.extend(gap(&peer, &cached));
        peers.extend(cached.value.map(|answer| (peer, answer.settings)));
    }
    let differences = settings.iter().filter_map(|own| {
        let others = peers.iter().map(|(_, theirs)| theirs.iter().find(|it| it.key == own.key));
        let others: Vec<_> = others.collect();
        let differs = others.iter().any(|other| other.is_none_or(|it| it.value != own.value));
        differs.then_some(SettingDifference { own, others })
    });
    let (expected, unexpected) = differences.partition(|it| {
        it.own.per_region || it.others.iter().flatten().any(|other| other.per_region)
    });
    let filter = cx.param("filter").unwrap_or_default().trim().to_lowercase();
    let shown = settings.iter().filter(|it| matches(it, &filter)).collect();
    let peers = peers.iter().map(|(name, _)| name.as_str()).collect();
    let page = SettingsPage { cx, shown, peers, gaps, unexpected, expected };
    Rendered::page(NavSection::Settings, "Settings", &page).map(Rendered::live)
}

fn gap(peer: &str, cached: &Cached<SettingsBody>) -> Option<String> {
    let why = cached.fault.as_deref().unwrap_or("waiting for its response");
    let age_s = cached.age.as_secs();
    if cached.value.is_none() {
        Some(format!("{peer} is not compared: {why}"))
    } else if cached.fault.is_some() || age_s >= 5 {
        Some(format!("The settings of {peer} are {} old: {why}", format::duration_ms(age_s * 1000)))
    } else {
        None
    }
}

fn matches(setting: &SettingBody, filter: &str) -> bool {
    let texts = [&setting.key, &setting.source, &setting.meaning];
    texts.iter().any(|text| text.to_lowercase().contains(filter))
}
