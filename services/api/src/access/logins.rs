//! A login trades a token for a cookie, so that the browser never stores the token.
//!
//! Sessions live in memory. Each request checks the token again, so its revocation ends them too.

use core::net::SocketAddr;
use core::num::NonZeroUsize;
use core::time::Duration;
use std::sync::Arc;

use actix_web::http::header::{self, HeaderMap, HeaderValue};
use lru::LruCache;
use parking_lot::Mutex;
use tokio::time::Instant;
use tombolo_causality::RegionId;
use tombolo_region::TokenError;

use super::penalties::Penalties;
use crate::problem::{Problem, ReachedLimit};

/// The longest time from a login to the next.
const LOGIN_AGE_MAX: Duration = Duration::from_hours(12);
/// The most sessions. The one that was idle for longest ends first.
const LOGINS_MAX: NonZeroUsize = NonZeroUsize::new(1_024).unwrap();
/// The most sessions of one principal, so that none can end those of all others.
const PRINCIPAL_LOGINS_MAX: usize = 32;

/// The type of a session's id compares in constant time.
type Sessions = LruCache<blake3::Hash, LoginSession>;

struct LoginSession {
    principal_id: String,
    credential: Arc<str>,
    began: Instant,
}

pub(crate) struct Logins {
    /// The cookie's name. Browsers share cookies between the ports of a host, so it names the region.
    name: String,
    sessions: Mutex<Sessions>,
    failures: Penalties,
}

impl Logins {
    pub(super) fn new(region: RegionId) -> Self {
        let sessions = Mutex::new(LruCache::sparse(LOGINS_MAX));
        Self { name: cookie_name(region), sessions, failures: Penalties::default() }
    }

    /// Refuses a login while its address must wait.
    pub(crate) fn check(&self, from: Option<SocketAddr>) -> Result<(), Problem> {
        match self.failures.remaining(from) {
            Duration::ZERO => Ok(()),
            retry_after => Err(Problem::Limited { limit: ReachedLimit::Logins, retry_after }),
        }
    }

    pub(crate) fn record_failure(&self, from: Option<SocketAddr>) {
        self.failures.record(from);
    }

    /// Begins a session for a verified `credential`. Returns the value of `Set-Cookie`.
    pub(crate) fn begin(
        &self,
        principal_id: &str,
        credential: &str,
        is_https: bool,
    ) -> Result<String, Problem> {
        let mut id = [0; 32];
        getrandom::fill(&mut id).map_err(|error| TokenError::Random(error.into()))?;
        let id = blake3::Hash::from(id);
        let mut sessions = self.sessions.lock();
        let mut own = sessions.iter().filter(|(_, it)| it.principal_id == principal_id);
        if let Some((&idlest, _)) = own.nth(PRINCIPAL_LOGINS_MAX - 1) {
            sessions.pop(&idlest);
        }
        let principal_id = principal_id.to_owned();
        let credential = credential.into();
        sessions.put(id, LoginSession { principal_id, credential, began: Instant::now() });
        Ok(self.cookie(&id.to_hex(), LOGIN_AGE_MAX, is_https))
    }

    /// Ends the request's session. Returns the value of `Set-Cookie`.
    pub(crate) fn end(&self, headers: &HeaderMap, is_https: bool) -> String {
        self.id(headers).and_then(|id| self.sessions.lock().pop(&id));
        self.cookie("", Duration::ZERO, is_https)
    }

    /// Returns the credential of the request's session. An `Authorization: Bearer` header takes precedence.
    pub(super) fn credential(&self, headers: &HeaderMap) -> Option<Arc<str>> {
        let id = self.id(headers).filter(|_| super::bearer(headers).is_err())?;
        self.credential_of(&id)
    }

    /// Returns true if the request relies on a session that has not ended.
    pub(crate) fn is_live(&self, headers: &HeaderMap) -> bool {
        self.credential(headers).is_some()
    }

    /// Returns `headers` with the session's token instead of cookies, for a process that lacks the session.
    pub(crate) fn with_token(&self, headers: &HeaderMap) -> HeaderMap {
        let mut sent = headers.clone();
        sent.remove(header::COOKIE);
        if let Some(credential) = self.credential(headers)
            && let Ok(mut value) = HeaderValue::try_from(format!("Bearer {credential}"))
        {
            value.set_sensitive(true);
            sent.insert(header::AUTHORIZATION, value);
        }
        sent
    }

    /// Returns the credential of the session `id`, unless that has ended.
    pub(super) fn credential_of(&self, id: &blake3::Hash) -> Option<Arc<str>> {
        let mut sessions = self.sessions.lock();
        let session = sessions.get(id).filter(|it| it.began.elapsed() < LOGIN_AGE_MAX)?;
        Some(Arc::clone(&session.credential))
    }

    pub(super) fn id(&self, headers: &HeaderMap) -> Option<blake3::Hash> {
        session_id(headers, &self.name)
    }

    fn cookie(&self, value: &str, age: Duration, is_https: bool) -> String {
        let name = &self.name;
        let age_s = age.as_secs();
        let secure = if is_https { "; Secure" } else { "" };
        format!("{name}={value}; Max-Age={age_s}; Path=/; HttpOnly; SameSite=Strict{secure}")
    }
}

/// Returns true if the request names a session of `region`, which may have ended.
pub(crate) fn has_login_cookie(headers: &HeaderMap, region: RegionId) -> bool {
    session_id(headers, &cookie_name(region)).is_some()
}

fn cookie_name(region: RegionId) -> String {
    format!("tombolo-login-{region}")
}

fn session_id(headers: &HeaderMap, name: &str) -> Option<blake3::Hash> {
    // Other applications on the host may set cookies that are not ASCII.
    let cookies =
        headers.get_all(header::COOKIE).flat_map(|it| it.as_bytes().split(|b| *b == b';'));
    let mut values =
        cookies.filter_map(|it| it.trim_ascii().strip_prefix(name.as_bytes())?.strip_prefix(b"="));
    values.find_map(|value| blake3::Hash::from_hex(value).ok())
}

impl core::fmt::Debug for Logins {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Logins").field("name", &self.name).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_session_ends_with_age_or_when_too_many_follow() {
        let logins = Logins::new(RegionId::new("a").unwrap());
        let begin = |principal: usize| {
            let cookie = format!(
                "other=é; {}",
                logins.begin(&principal.to_string(), "secret", true).unwrap()
            );
            HeaderMap::from_iter([(header::COOKIE, cookie.try_into().unwrap())])
        };
        let first = begin(0);
        let own = (0..=PRINCIPAL_LOGINS_MAX).map(|_| begin(1)).collect::<Vec<_>>();
        assert_eq!(
            [&first, &own[0], &own[1]].map(|it| logins.credential(it).is_some()),
            [true, false, true]
        );
        let others: Vec<_> = (2..).take(LOGINS_MAX.get()).map(begin).collect();
        assert_eq!(logins.credential(&first), None);
        assert_eq!(logins.credential(&others[0]).as_deref(), Some("secret"));
        assert!(!format!("{logins:?}").contains("secret"));
        tokio::time::advance(LOGIN_AGE_MAX).await;
        assert_eq!(logins.credential(&others[0]), None);
    }
}
