//! The number of alarms, which every page shows. It also tells the page's script which tables to mark as failing.

use askama::Template;
use serde_json::{Map, Value, json};
use tombolo_findings::Finding;

use crate::cluster::tone::Tone;
use crate::context::Context;
use crate::format;

#[derive(Debug, PartialEq, Eq, Template)]
#[template(path = "cluster/alarm_badge.html")]
pub(crate) struct AlarmBadge {
    tone: &'static str,
    label: String,
    hint: String,
    /// The id and title of the worst alarm of each failing table.
    failing: Value,
}

impl AlarmBadge {
    /// The badge, if the viewer may see alarms. It waits for no peer.
    pub(crate) async fn read(cx: &Context) -> Option<Self> {
        if !cx.may_monitor() {
            return None;
        }
        Some(match super::read(cx).await {
            Ok(alarms) => Self::of(&alarms),
            Err(error) if error.is_unauthenticated() => return None,
            Err(error) => Self {
                tone: "warn",
                label: "Alarms unknown".into(),
                hint: error.to_string(),
                failing: json!({}),
            },
        })
    }

    fn of(alarms: &[Finding]) -> Self {
        let mut failing = Map::new();
        for alarm in alarms {
            for table in &alarm.failing {
                failing.entry(table).or_insert(json!({"id": alarm.id, "title": alarm.title}));
            }
        }
        let tone = alarms.first().map_or("ok", |worst| worst.severity.tone());
        let titles: Vec<_> = alarms.iter().map(|alarm| alarm.title.as_str()).collect();
        let label = format::counted(alarms.len() as u64, "alarm");
        Self { tone, label, hint: titles.join("\n"), failing: failing.into() }
    }
}
