//! The results of recent actions, kept for the page that follows the redirect.
//!
//! The URL carries only a number, so a link cannot put words on a page.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// The most notices that wait for their page. The oldest is evicted first.
const NOTICES_MAX: usize = 64;

/// The last number given out, and the notices by number.
#[derive(Debug, Default)]
pub(crate) struct Notices(Mutex<(u64, BTreeMap<u64, String>)>);

impl Notices {
    pub(crate) fn add(&self, text: String) -> u64 {
        let (last, notices) = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *last += 1;
        notices.insert(*last, text);
        if notices.len() > NOTICES_MAX {
            notices.pop_first();
        }
        *last
    }

    pub(crate) fn take(&self, number: u64) -> Option<String> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).1.remove(&number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_notice_is_shown_once_and_the_oldest_is_evicted() {
        let notices = Notices::default();
        let numbers: Vec<_> = (0..=NOTICES_MAX).map(|n| notices.add(n.to_string())).collect();
        assert_eq!(notices.take(numbers[0]), None);
        assert_eq!(notices.take(numbers[1]).as_deref(), Some("1"));
        assert_eq!(notices.take(numbers[1]), None);
    }
}
