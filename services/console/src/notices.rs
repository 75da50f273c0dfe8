//! The results of recent actions, kept for the page that follows the redirect.
//!
//! The URL carries only a number, so a link cannot put words on a page.
//! Only the viewer who acted gets the notice. A notice never holds a secret.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// The most notices that wait for their page. The oldest is evicted first.
const NOTICES_MAX: usize = 64;

/// A number and a viewer.
type Key = (u64, String);

/// The last number given out, and the notices.
#[derive(Debug, Default)]
pub(crate) struct Notices(Mutex<(u64, BTreeMap<Key, String>)>);

impl Notices {
    pub(crate) fn add(&self, viewer: &str, text: String) -> u64 {
        let (last, notices) = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *last += 1;
        notices.insert((*last, viewer.to_owned()), text);
        if notices.len() > NOTICES_MAX {
            notices.pop_first();
        }
        *last
    }

    pub(crate) fn take(&self, viewer: &str, number: u64) -> Option<String> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).1.remove(&(number, viewer.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_notice_is_shown_once_and_the_oldest_is_evicted() {
        let notices = Notices::default();
        let numbers: Vec<_> = (0..=NOTICES_MAX).map(|n| notices.add("a", n.to_string())).collect();
        assert_eq!(notices.take("a", numbers[0]), None);
        assert_eq!(notices.take("a", numbers[1]).as_deref(), Some("1"));
        assert_eq!(notices.take("a", numbers[1]), None);
    }
}
