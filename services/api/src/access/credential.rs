//! A credential is a token or a JWT as a client sends it.
//!
//! REST takes it only as a bearer. Clients of other protocols cannot all set that header.

use core::sync::atomic::Ordering;
use std::borrow::Cow;
use std::rc::Rc;
use std::sync::Arc;

use actix_web::http::header::{self, HeaderMap};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use tombolo_region::{Region, SubmitError};
use tombolo_replication::access::{Principal, TokenRefusal};

use super::{Access, secret, unverified};
use crate::http::verified::{Proof, VerifiedCredential};
use crate::problem::{BadCredential, Problem};
use crate::request::ApiRequest;

/// The subprotocol of a WebSocket that precedes the credential.
pub(crate) const BEARER_PROTOCOL: &str = "bearer";

/// The credential that has admitted a request.
pub(crate) enum Credential {
    /// A token or a JWT.
    Sent(Rc<VerifiedCredential>),
    /// The id of a console's session, which holds one.
    Login(blake3::Hash),
    /// A function that lists those with which the client is logged in on its WebSocket.
    Socket(Box<dyn Fn() -> Vec<Rc<VerifiedCredential>>>),
}

impl Access {
    /// Lets the guard of a client's request check `credential` from now on.
    pub(crate) fn watch(
        self: &Arc<Self>,
        region: &Region,
        request: &ApiRequest<'_>,
        credential: Credential,
    ) {
        // The console's calls end with the request for their page.
        if request.connection().is_none() {
            return;
        }
        let access = Arc::clone(self);
        let region = region.clone();
        let role = self.roles.load(Ordering::Relaxed);
        let is_default = region.settings().space.is_none();
        request.guard.watch(move || match &credential {
            _ if is_default && access.roles.load(Ordering::Relaxed) != role => {
                Err(SubmitError::Stopping.into())
            }
            Credential::Sent(sent) => access.check(&region, sent),
            Credential::Socket(held) => {
                held().iter().try_for_each(|sent| access.check(&region, sent))
            }
            Credential::Login(id) => {
                let text = access.logins.credential_of(id).ok_or(BadCredential::Missing)?;
                access.verify_again(&region, &text)
            }
        });
    }

    /// Ends the guarded requests of a node's former role, whose copy of the tokens hears of no more revocations.
    /// The tokens of the other spaces do not depend on a role.
    pub(crate) fn change_role(&self, region: &Region) {
        if region.settings().space.is_none() {
            self.roles.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Fails once `credential` has ended. It never waits for the provider's keys.
    pub(crate) fn check(
        &self,
        region: &Region,
        credential: &VerifiedCredential,
    ) -> Result<(), Problem> {
        match self.proven(region, credential) {
            Some(_) => Ok(()),
            None => self.verify_again(region, &credential.text),
        }
    }

    /// Returns the principal of `credential` if its proof still holds. Otherwise it must be verified again.
    pub(super) fn proven(
        &self,
        region: &Region,
        credential: &VerifiedCredential,
    ) -> Option<Arc<Principal>> {
        match &credential.proof {
            Proof::Token(secret) => region.access().check_token(secret).ok(),
            Proof::Jwt(proof) => self.jwt.as_ref()?.proven(proof),
        }
    }

    fn verify_again(&self, region: &Region, credential: &str) -> Result<(), Problem> {
        match self.verifier_of(credential) {
            Some(jwt) => jwt.verify_again(credential),
            None => region.access().check_token(&secret(credential)?).map(drop).map_err(unverified),
        }
    }
}

/// Returns the credential of the one `Authorization` header (RFC 6750, section 2.1).
pub(crate) fn bearer(headers: &HeaderMap) -> Result<&str, BadCredential> {
    authorization(headers, "bearer")?.ok_or(BadCredential::Missing)
}

/// Returns the credential from a socket's subprotocols, a basic password (RFC 7617) or a bearer.
pub(crate) fn in_any_form(headers: &HeaderMap) -> Result<Cow<'_, str>, BadCredential> {
    if let Some(credential) = subprotocols(headers).skip_while(|it| *it != BEARER_PROTOCOL).nth(1) {
        return Ok(credential.into());
    }
    let Some(basic) = authorization(headers, "basic")? else {
        return bearer(headers).map(Cow::from);
    };
    let pair = BASE64_STANDARD.decode(basic).or(Err(TokenRefusal::Malformed))?;
    let pair = String::from_utf8_lossy(&pair);
    let (_, password) = pair.split_once(':').ok_or(TokenRefusal::Malformed)?;
    Ok(password.to_owned().into())
}

pub(crate) fn subprotocols(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    let lists = headers.get_all(header::SEC_WEBSOCKET_PROTOCOL).filter_map(|it| it.to_str().ok());
    lists.flat_map(|list| list.split(',')).map(str::trim)
}

/// Returns what follows `scheme` in the one `Authorization` header.
fn authorization<'a>(
    headers: &'a HeaderMap,
    scheme: &str,
) -> Result<Option<&'a str>, TokenRefusal> {
    let mut values = headers.get_all(header::AUTHORIZATION);
    let Some(value) = values.next() else { return Ok(None) };
    // `to_str` would look at each byte alone. No credential with other characters is valid.
    let text = str::from_utf8(value.as_bytes()).ok().filter(|_| values.next().is_none());
    let parts = text.ok_or(TokenRefusal::Malformed)?.split_once(' ');
    Ok(parts
        .filter(|(sent, _)| sent.eq_ignore_ascii_case(scheme))
        .map(|(_, rest)| rest.trim_ascii()))
}

#[cfg(test)]
mod tests {
    use actix_web::http::header::{AUTHORIZATION, HeaderValue, SEC_WEBSOCKET_PROTOCOL};

    use super::*;

    #[test]
    fn only_mounts_take_a_password_or_a_subprotocol() {
        let missing = Err(BadCredential::Missing);
        let malformed = Err(TokenRefusal::Malformed.into());
        let basic = |pair: &[u8]| format!("Basic {}", BASE64_STANDARD.encode(pair));
        for (name, value, for_mounts, for_rest) in [
            (AUTHORIZATION, "bearer t".to_owned(), Ok("t"), Ok("t")),
            (AUTHORIZATION, basic(b"j\xf6rg:t:u"), Ok("t:u"), missing),
            (AUTHORIZATION, basic(b":t"), Ok("t"), missing),
            (AUTHORIZATION, basic(b"t"), malformed, missing),
            (AUTHORIZATION, "Basic !".to_owned(), malformed, missing),
            (SEC_WEBSOCKET_PROTOCOL, "chat, bearer, t".to_owned(), Ok("t"), missing),
            (SEC_WEBSOCKET_PROTOCOL, "t, bearer".to_owned(), missing, missing),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(name, HeaderValue::from_str(&value).unwrap());
            assert_eq!(in_any_form(&headers), for_mounts.map(Cow::from), "{value}");
            assert_eq!(bearer(&headers), for_rest, "{value}");
        }
    }
}
