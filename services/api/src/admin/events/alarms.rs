//! The recorder turns successive lists of alarms into events.
//!
//! An alarm counts once two lists in a row have it with one severity, so a start or a reconnection raises none.

use std::collections::BTreeMap;

use tombolo_causality::CollectFew as _;
use tombolo_console::AlarmHeading;

use super::log::{ClusterEvent, EventKind, EventSeverity};

/// Alarms whose ids begin like this have their cause in a process or its machine.
const PROCESS_IDS: [&str; 5] = ["certificate-", "clock-", "descriptors-", "jwks-", "unprotected-"];

/// Returns true if all spaces of a process have this alarm, so that one of them records it.
pub(crate) fn is_of_process(alarm: &AlarmHeading) -> bool {
    PROCESS_IDS.iter().any(|start| alarm.id.starts_with(start))
}

#[derive(Debug, Default)]
pub(crate) struct AlarmRecorder {
    /// The ids in the previous list, and whether each was critical.
    seen: BTreeMap<String, bool>,
    raised: BTreeMap<String, AlarmHeading>,
}

impl AlarmRecorder {
    pub(crate) fn update(&mut self, alarms: Vec<AlarmHeading>) -> Vec<ClusterEvent> {
        let ids = alarms.iter().map(|alarm| (alarm.id.clone(), alarm.is_critical)).collect_few();
        let before = core::mem::replace(&mut self.seen, ids);
        let mut events = Vec::new();
        self.raised.retain(|id, alarm| {
            let lasts = self.seen.contains_key(id);
            if !lasts {
                events.push(
                    EventKind::Alarm
                        .event(EventSeverity::Info, format!("Cleared: {}", alarm.title)),
                );
            }
            lasts
        });
        for alarm in alarms.into_iter().filter(|it| before.get(&it.id) == Some(&it.is_critical)) {
            if self.raised.get(&alarm.id).is_none_or(|it| alarm.is_critical && !it.is_critical) {
                let severity = if alarm.is_critical {
                    EventSeverity::Critical
                } else {
                    EventSeverity::Warning
                };
                events.push(EventKind::Alarm.event(severity, format!("Raised: {}", alarm.title)));
                self.raised.insert(alarm.id.clone(), alarm);
            }
        }
        events
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lasting_alarm_is_raised_once_and_again_if_it_becomes_critical() {
        let mut recorder = AlarmRecorder::default();
        for (title, expected) in [
            (Some("brief"), ""),
            (None, ""),
            (Some("slow"), ""),
            (Some("slow"), "Raised: slow"),
            (Some("slower"), ""),
            (Some("down"), ""),
            (Some("down"), "Raised: down"),
            (None, "Cleared: down"),
        ] {
            let alarm = title.map(|it| AlarmHeading {
                id: "a".into(),
                title: it.into(),
                is_critical: it == "down",
            });
            let events = recorder.update(Vec::from_iter(alarm));
            assert_eq!(events.into_iter().map(|it| it.message).collect::<String>(), expected);
        }
    }
}
