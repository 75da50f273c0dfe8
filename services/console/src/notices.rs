//! The results of recent actions, kept for the page that follows the redirect.
//!
//! The URL carries only a number, so a link cannot put words on a page.
//! Only the viewer who acted gets the notice. A notice never holds a secret.

use std::collections::BTreeMap;

use parking_lot::Mutex;

/// The most notices that wait for their page. The oldest is evicted first.
const NOTICES_MAX: usize = 64;

/// The result of an action that succeeded.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct SuccessNotice {
    pub(crate) text: String,
    pub(crate) warning: Option<String>,
}

/// A number and a viewer.
type NoticeKey = (u64, String);

/// The last number given out, and the notices.
#[derive(Debug, Default)]
pub(crate) struct Notices(Mutex<(u64, BTreeMap<NoticeKey, SuccessNotice>)>);

impl Notices {
    pub(crate) fn add(&self, viewer: &str, notice: SuccessNotice) -> u64 {
        let (last, notices) = &mut *self.0.lock();
        *last += 1;
        notices.insert((*last, viewer.to_owned()), notice);
        if notices.len() > NOTICES_MAX {
            notices.pop_first();
        }
        *last
    }

    pub(crate) fn take(&self, viewer: &str, number: u64) -> Option<SuccessNotice> {
        self.0.lock().1.remove(&(number, viewer.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_notice_is_shown_once_and_the_oldest_is_evicted() {
        let notices = Notices::default();
        let notice = |n: usize| SuccessNotice { text: n.to_string(), warning: None };
        let numbers: Vec<_> = (0..=NOTICES_MAX).map(|n| notices.add("a", notice(n))).collect();
        assert_eq!(notices.take("a", numbers[0]), None);
        assert_eq!(notices.take("a", numbers[1]), Some(notice(1)));
        assert_eq!(notices.take("a", numbers[1]), None);
    }
}
