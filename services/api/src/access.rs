//! Access control finds a request's principal, and checks it against the route's rule and its limits.
//!
//! ```text
//!  Authorization: Bearer ─┬─ token ─▶ the region's tokens ─┬─▶ Principal ─▶ limits ─▶ space ─▶ rule ─▶ handler
//!  login cookie ─▶ session┴─ JWT ───▶ the provider's keys ─┘
//!  a peer's header ────────────────────────────────────────────▶ Principal ───────────▶ space ─▶ rule ─▶ handler
//! ```
//!
//! All spaces of a process share one [`Access`]. A handler sees only the grants for its own space.
//!
//! A connection [keeps](crate::http::verified) its last credential, and verifies only another one in full.
//! The request's [guard](crate::request::guard) then checks the credential for as long as the request lasts.
//! Without `security.tokens`, clients have no principal and their credentials are not read.

pub(crate) mod credential;
pub(crate) mod jwks;
mod jwt;
mod limits;
pub(crate) mod logins;
mod penalties;
mod signatures;

use core::net::SocketAddr;
use core::sync::atomic::AtomicUsize;
use core::time::Duration;
use std::io;
use std::rc::Rc;
use std::sync::Arc;

use actix_web::http::header::HeaderMap;
use tombolo_bodies::region::JwksBody;
use tombolo_protocol::{PRINCIPAL_HEADER, decode_principal};
use tombolo_region::{Region, Unverified};
use tombolo_replication::access::{Principal, Secret, TokenRefusal};
use tombolo_settings::Settings;

use self::credential::{Credential, bearer};
use self::jwt::JwtVerifier;
pub(crate) use self::jwt::rules::RuleResult;
use self::limits::ClientLimiter;
pub(crate) use self::limits::Usage;
use self::logins::Logins;
use self::penalties::Penalties;
use crate::http::connections::{ClientConnection, Via};
use crate::http::route::{ListenerKind, Rule, Variable};
use crate::http::verified::{Proof, VerifiedCredential};
use crate::problem::{AccessRefusal, BadCredential, Problem};
use crate::request::{ApiRequest, Source};

/// The longest delay of the answer to an invalid token, after many from one address.
const GUESS_DELAY_MAX: Duration = Duration::from_millis(250);

/// The usual start of a JWT: `{"` and a letter, in base64.
const JWT_START: &str = "eyJ";

/// A principal, and the credential that has proved it.
pub(crate) type Authenticated = (Arc<Principal>, Rc<VerifiedCredential>);

#[derive(Debug)]
pub(crate) struct Access {
    /// True if requests need a token.
    pub(crate) is_on: bool,
    pub(crate) logins: Logins,
    jwt: Option<JwtVerifier>,
    pub(crate) limits: ClientLimiter,
    guesses: Penalties,
    /// The number of times that this node has begun to serve `default`, as its holder or as a follower.
    roles: AtomicUsize,
}

impl Access {
    /// Fails if the identity provider's keys are in a file that cannot be used.
    pub(crate) fn new(settings: &Settings) -> io::Result<Self> {
        Ok(Self {
            is_on: settings.security.tokens,
            logins: Logins::new(settings.region.name),
            jwt: JwtVerifier::start(&settings.jwt)?,
            limits: ClientLimiter::new(&settings.security),
            guesses: Penalties::default(),
            roles: AtomicUsize::new(0),
        })
    }

    /// Returns the state of the identity provider's keys, if JWTs are accepted.
    pub(crate) fn jwks(&self) -> Option<JwksBody> {
        self.jwt.as_ref().map(|jwt| jwt.keys.status())
    }

    /// Gives the request its principal, and refuses it unless `rule` and the limits allow it.
    pub(crate) async fn admit(
        self: &Arc<Self>,
        region: &Region,
        request: &mut ApiRequest<'_>,
        rule: Rule,
    ) -> Result<(), Problem> {
        let principal = match request.source {
            Source::Peer => forwarded_principal(request.headers)?,
            _ if !self.is_on || rule == Rule::Open => None,
            // Only the admin listener checks `Origin`, and only pages need no script to send a token.
            Source::Client(connection)
                if rule != Rule::Page || connection.listener == ListenerKind::Api =>
            {
                Some(self.verify_sent(region, request, bearer(request.headers)?).await?)
            }
            Source::Client(_) | Source::Console => {
                Some(Box::pin(self.verify_viewer(region, request)).await?)
            }
        };
        principal.map_or(Ok(()), |principal| self.admit_principal(region, request, principal, rule))
    }

    /// Works like [`Self::verify_sent`], for a request that may have the cookie of a login instead.
    async fn verify_viewer(
        self: &Arc<Self>,
        region: &Region,
        request: &ApiRequest<'_>,
    ) -> Result<Arc<Principal>, Problem> {
        let Some(credential) = self.logins.credential(request.headers) else {
            return self.verify_sent(region, request, bearer(request.headers)?).await;
        };
        let principal = self.verify(region, &credential).await?;
        let id = self.logins.id(request.headers).ok_or(BadCredential::Missing)?;
        self.watch(region, request, Credential::Login(id));
        Ok(principal)
    }

    /// Admits a request whose credential has proved `principal`.
    pub(crate) fn admit_principal(
        &self,
        region: &Region,
        request: &mut ApiRequest<'_>,
        principal: Arc<Principal>,
        rule: Rule,
    ) -> Result<(), Problem> {
        let space = region.settings().space_name();
        let table = request.path_value(Variable::Table);
        // A name that cannot be decoded is no table's, and the handler says so.
        let table = table.and_then(|_| request.name().ok());
        let admitted = rule.admit(&principal, space, table.as_deref());
        let counted = request
            .connection()
            .filter(|connection| !matches!(connection.via, Via::Console))
            .map_or(Ok(()), |connection| self.limits.admit(&principal, connection));
        if admitted.is_ok() || !is_foreign_user(&principal, region) {
            if let Some(audit) = &mut request.audit {
                audit.identify(&principal);
            }
            request.context.principal = Some(principal);
        }
        if let Some(connection) = request.connection() {
            connection.user.replace(request.context.user());
        }
        counted?;
        request.context.principal = Some(admitted?);
        Ok(())
    }

    /// Counts the entries of a transaction, a batch or a read against the principal's rate.
    pub(crate) fn admit_entries(
        &self,
        request: &ApiRequest<'_>,
        count: usize,
    ) -> Result<(), Problem> {
        let principal = request.context.principal.as_deref();
        principal.map_or(Ok(()), |principal| self.limits.admit_entries(principal, count))
    }

    /// Returns the principal of the console's viewer, who has sent `headers`.
    pub(crate) async fn viewer(
        &self,
        region: &Region,
        headers: &HeaderMap,
    ) -> Result<Arc<Principal>, Problem> {
        Ok(self.cluster_viewer(region, headers).await?.in_space(region.settings().space_name())?)
    }

    /// Returns the same principal with its grants for all spaces.
    pub(crate) async fn cluster_viewer(
        &self,
        region: &Region,
        headers: &HeaderMap,
    ) -> Result<Arc<Principal>, Problem> {
        match self.logins.credential(headers) {
            Some(credential) => self.verify(region, &credential).await,
            None => self.verify(region, bearer(headers)?).await,
        }
    }

    /// Authenticates a socket's client, who has sent `credential` from that address.
    pub(crate) async fn socket_client(
        &self,
        region: &Region,
        from: Option<SocketAddr>,
        credential: &str,
    ) -> Result<Authenticated, Problem> {
        let (principal, verified) = self.authenticate_from(region, from, credential).await?;
        Ok((principal.in_space(region.settings().space_name())?, verified))
    }

    /// Verifies the credential that `request` has sent, and has its guard watch it. Delays the answer to a guess.
    pub(crate) async fn verify_sent(
        self: &Arc<Self>,
        region: &Region,
        request: &ApiRequest<'_>,
        credential: &str,
    ) -> Result<Arc<Principal>, Problem> {
        // The console's calls end with the request for their page, and need no guard.
        let Some(connection) = request.connection() else {
            return Box::pin(self.verify(region, credential)).await;
        };
        let kept = connection.verified.borrow().clone().filter(|kept| kept.is(credential));
        let (principal, verified) = match kept.and_then(|it| Some((self.proven(region, &it)?, it)))
        {
            Some(authenticated) => authenticated,
            None => Box::pin(self.authenticate_on(region, connection, credential)).await?,
        };
        self.watch(region, request, Credential::Sent(verified));
        Ok(principal)
    }

    /// Authenticates the client of `connection`, which then keeps the credential.
    async fn authenticate_on(
        &self,
        region: &Region,
        connection: &ClientConnection,
        credential: &str,
    ) -> Result<Authenticated, Problem> {
        let (principal, verified) =
            self.authenticate_from(region, connection.from(), credential).await?;
        connection.verified.replace(verified.is_worth_keeping().then(|| Rc::clone(&verified)));
        Ok((principal, verified))
    }

    /// Authenticates the client at `from`, and delays the answer to a guess.
    async fn authenticate_from(
        &self,
        region: &Region,
        from: Option<SocketAddr>,
        credential: &str,
    ) -> Result<Authenticated, Problem> {
        let proven = self.prove(region, credential).await;
        if proven.as_ref().is_err_and(|it| it.refusal() == Some(AccessRefusal::Invalid)) {
            // A valid token from the same address is not delayed.
            tokio::time::sleep(self.guesses.record(from).min(GUESS_DELAY_MAX)).await;
        }
        let (principal, proof) = proven?;
        Ok((principal, Rc::new(VerifiedCredential { text: credential.into(), proof })))
    }

    /// Returns the principal that a token or a JWT proves, with its grants for all spaces.
    pub(crate) async fn verify(
        &self,
        region: &Region,
        credential: &str,
    ) -> Result<Arc<Principal>, Problem> {
        Ok(self.prove(region, credential).await?.0)
    }

    async fn prove(
        &self,
        region: &Region,
        credential: &str,
    ) -> Result<(Arc<Principal>, Proof), Problem> {
        if let Some(jwt) = self.verifier_of(credential) {
            let (principal, proof) = Box::pin(jwt.verify(credential)).await?;
            return Ok((principal, Proof::Jwt(proof)));
        }
        if credential.starts_with(JWT_START) {
            return Err(BadCredential::Jwt("is not accepted, because jwt.jwks is not set").into());
        }
        let secret = secret(credential)?;
        let principal = region.access().verify_token(&secret).await.map_err(unverified)?;
        Ok((principal, Proof::Token(secret)))
    }

    /// Returns the result of each of `jwt.rules` for a verified credential. A token has none.
    pub(crate) fn rule_results(&self, credential: &str) -> Result<Vec<RuleResult>, Problem> {
        self.verifier_of(credential).map_or(Ok(Vec::new()), |jwt| jwt.rule_results(credential))
    }

    /// Returns `None` if `credential` can only be a token.
    fn verifier_of(&self, credential: &str) -> Option<&JwtVerifier> {
        self.jwt.as_ref().filter(|_| !credential.starts_with(Secret::PREFIX))
    }
}

/// All regions know the tokens, but the user of another space must stay out of this one's logs.
pub(crate) fn is_foreign_user(principal: &Principal, region: &Region) -> bool {
    principal.id.starts_with(Principal::JWT_ID_PREFIX)
        && principal.grants.in_space(region.settings().space_name()).is_err()
}

fn secret(token: &str) -> Result<Secret, BadCredential> {
    Ok(token.parse()?)
}

pub(crate) fn unverified(error: Unverified) -> Problem {
    match error {
        Unverified::Refused(refusal) => BadCredential::Token(refusal).into(),
        Unverified::Outdated => Problem::TokensOutdated,
        Unverified::Stale => Problem::TokensStale,
    }
}

/// Returns the principal on whose behalf a peer calls.
fn forwarded_principal(headers: &HeaderMap) -> Result<Option<Arc<Principal>>, BadCredential> {
    let Some(value) = headers.get(PRINCIPAL_HEADER) else { return Ok(None) };
    let principal = value.to_str().ok().and_then(|text| decode_principal(text).ok());
    Ok(Some(Arc::new(principal.ok_or(TokenRefusal::Malformed)?)))
}
