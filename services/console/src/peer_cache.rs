//! The latest answers of other regions, so that no page waits for one.
//!
//! Only a lookup starts a refresh, and each entry has at most one under way. Peers are therefore
//! asked equally often for one tab or many, and never for none. An answer depends on the viewer's
//! grant, so viewers share an entry only if both id and grant are equal.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use serde::de::DeserializeOwned;
use tokio::time::Instant;
use tombolo_replication::access::{Grants, Principal};

use crate::backend::{AdminCall, AdminReply, Backend};

/// The most cached answers. The entry with the oldest refresh is evicted first.
const PEER_ANSWERS_MAX: usize = 256;
const REFRESH_INTERVAL: Duration = Duration::from_millis(900);
const TIMEOUT: Duration = Duration::from_secs(3);
/// Another space gathers the reports of all its regions, which costs more and can take longer.
const SPACE_REFRESH_INTERVAL: Duration = Duration::from_secs(4);
const SPACE_TIMEOUT: Duration = Duration::from_secs(8);
/// Another space's answer is forgotten after this time without a lookup, because this region may have left the space.
const SPACE_RETENTION: Duration = Duration::from_secs(10);

/// A peer's latest answer. Without value and fault, the first call is still under way.
#[derive(Debug)]
pub(crate) struct Cached<T> {
    pub(crate) value: Option<T>,
    /// The time since `value` arrived.
    pub(crate) age: Duration,
    /// The reason why the latest call failed.
    pub(crate) fault: Option<String>,
}

#[derive(Debug, Default)]
struct CachedAnswer {
    answer: Option<(Instant, AdminReply)>,
    fault: Option<String>,
    asked_at: Option<Instant>,
    is_refreshing: bool,
}

/// A peer, a target, and the viewer's id and grants. Two JWTs of one subject have the same id.
type AnswerKey = (String, String, Option<(String, Grants)>);

/// The cache. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct PeerCache(Arc<Mutex<BTreeMap<AnswerKey, CachedAnswer>>>);

impl PeerCache {
    pub(crate) fn get<T: DeserializeOwned>(
        &self,
        backend: &Arc<dyn Backend>,
        viewer: Option<&Principal>,
        peer: &str,
        target: &str,
    ) -> Cached<T> {
        let viewer = viewer.map(|it| (it.id.clone(), it.grants.clone()));
        let key = (peer.to_owned(), target.to_owned(), viewer);
        let mut entries = self.entries();
        if entries.len() >= PEER_ANSWERS_MAX && !entries.contains_key(&key) {
            let oldest = entries.iter().min_by_key(|(_, entry)| entry.asked_at);
            if let Some(oldest) = oldest.map(|(key, _)| key.clone()) {
                entries.remove(&oldest);
            }
        }
        let entry = entries.entry(key.clone()).or_default();
        let interval =
            if is_of_other_space(target) { SPACE_REFRESH_INTERVAL } else { REFRESH_INTERVAL };
        if !entry.is_refreshing && entry.asked_at.is_none_or(|at| at.elapsed() >= interval) {
            entry.is_refreshing = true;
            entry.asked_at = Some(Instant::now());
            tokio::task::spawn_local(self.clone().refresh(Arc::clone(backend), key));
        }
        let fault = entry.fault.clone();
        match entry.answer.as_ref().map(|(at, reply)| (at.elapsed(), reply.json())) {
            Some((age, Ok(value))) => Cached { value: Some(value), age, fault },
            Some((age, Err(error))) => Cached { value: None, age, fault: Some(error.to_string()) },
            None => Cached { value: None, age: Duration::ZERO, fault },
        }
    }

    async fn refresh(self, backend: Arc<dyn Backend>, key: AnswerKey) {
        let timeout = if is_of_other_space(&key.1) { SPACE_TIMEOUT } else { TIMEOUT };
        let result = AdminCall::get(&key.1).at(&key.0).timeout(timeout).send(&*backend).await;
        if let Some(entry) = self.entries().get_mut(&key) {
            entry.is_refreshing = false;
            entry.fault = result.as_ref().err().map(ToString::to_string);
            if let Ok(reply) = result {
                entry.answer = Some((Instant::now(), reply));
            }
        }
        if is_of_other_space(&key.1) {
            drop(backend);
            let answered_at = Instant::now();
            tokio::time::sleep(SPACE_RETENTION).await;
            self.entries()
                .retain(|other, entry| *other != key || entry.asked_at > Some(answered_at));
        }
    }

    fn entries(&self) -> MutexGuard<'_, BTreeMap<AnswerKey, CachedAnswer>> {
        self.0.lock()
    }
}

fn is_of_other_space(target: &str) -> bool {
    target.starts_with("/spaces/")
}

#[cfg(test)]
mod tests {
    use serde_json::Value;
    use tombolo_replication::access::{Grant, RequestLimits};

    use super::*;
    use crate::tests::{Mock, run};

    #[test]
    fn one_subject_with_another_grant_gets_no_cached_answer() {
        run(async {
            let cache = PeerCache::default();
            let backend: Arc<dyn Backend> = Mock::healthy();
            let has_answer = |grants| {
                let id = "jwt:a".into();
                let name = "a".into();
                let limits = RequestLimits::default();
                let viewer = Principal { id, name, grants, limits };
                cache.get::<Value>(&backend, Some(&viewer), "eu-west", "/v1/links").value.is_some()
            };
            let tasks = tokio::task::LocalSet::new();
            assert!(!tasks.run_until(async { has_answer(Grants::ALL) }).await);
            tasks.await;
            assert!(has_answer(Grants::ALL));
            assert!(!has_answer(Grant { key_prefix: "a/".into(), ..Grant::ALL }.into()));
        });
    }

    #[test]
    fn the_cache_of_peer_answers_is_bounded() {
        run(async {
            let cache = PeerCache::default();
            let backend: Arc<dyn Backend> = Mock::healthy();
            for number in 0..=PEER_ANSWERS_MAX {
                cache.get::<()>(&backend, None, "eu-west", &number.to_string());
            }
            assert_eq!(cache.entries().len(), PEER_ANSWERS_MAX);
        });
    }
}
