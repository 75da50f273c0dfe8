//! An outsider sends all attempts of a keyed write to one member, which it [notes](DeciderNotes) before the first.
//!
//! If that member is away, another gets the retry together with its name. The other member can repeat a recorded
//! answer, or ask a table's home, but it does not decide the write itself.

use core::time::Duration;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use tombolo_causality::RegionId;
use tombolo_region::{DeciderNotes, KeyedAttempt};
use tombolo_replication::idempotency::IdempotencyKeyHash;
use tombolo_replication::idempotency::deciders::Decider;
use tombolo_replication::space::{CopyState, Space};

use super::attempt::AttemptError;
use crate::http::route::Route;
use crate::problem::Problem;
use crate::request::idempotency::{self, IDEMPOTENCY_KEY};
use crate::server::api::RequestHead;
use crate::server::tunnel::Tunnels;

/// A keyed write for a space, with the notes of its region.
#[derive(Clone, Copy)]
pub(in crate::server) struct KeyedWrite<'a> {
    notes: &'a Arc<DeciderNotes>,
    key: IdempotencyKeyHash,
}

/// One attempt of a [`KeyedWrite`].
pub(super) struct KeyedRelay<'a> {
    attempt: KeyedAttempt<'a>,
    space: &'a Space,
    tunnels: &'a Tunnels,
}

/// Returns true for a write with an idempotency key that members could count twice. They agree on a table call.
pub(in crate::server) fn is_keyed_write(head: RequestHead<'_>) -> bool {
    !head.method.is_safe()
        && head.headers.contains_key(&IDEMPOTENCY_KEY)
        && matches!(
            Route::parse(head.uri.path(), head.connection.listener),
            Some(
                Route::Item
                    | Route::ItemByQuery
                    | Route::Transactions
                    | Route::Batch
                    | Route::ConflictRestore
                    | Route::ConflictDismiss
                    | Route::ConflictUndo
            )
        )
}

/// Returns true if a member's response with this `status` shows that it has not applied the write.
fn is_refusal(status: StatusCode) -> bool {
    status.is_client_error()
        || matches!(status, StatusCode::SERVICE_UNAVAILABLE | StatusCode::INSUFFICIENT_STORAGE)
}

impl<'a> KeyedWrite<'a> {
    /// Returns `None` if the request has no valid key, which a member then refuses.
    pub(in crate::server) fn new(
        notes: &'a Arc<DeciderNotes>,
        space: &Space,
        head: RequestHead<'_>,
    ) -> Option<Self> {
        let target = head.uri.path_and_query()?.as_str();
        let identity = idempotency::read(head.method, target, head.headers, &[]).ok()??;
        Some(Self { notes, key: identity.of_part(&space.id.0.to_be_bytes()).request.key })
    }

    /// Returns the member that may have an earlier attempt.
    pub(in crate::server) fn decider(self, space: &Space) -> Option<RegionId> {
        self.notes.peer_of(self.key).filter(|member| may_hold_writes(space, *member))
    }
}

impl<'a> KeyedRelay<'a> {
    pub(super) fn begin(
        write: KeyedWrite<'a>,
        space: &'a Space,
        tunnels: &'a Tunnels,
        head: RequestHead<'_>,
    ) -> Self {
        let ttl = tunnels.settings.requests.idempotency_ttl;
        // A member may allow a longer life than this region's setting.
        let asked = idempotency::read_life(head.headers, Duration::MAX).ok().flatten();
        let life = asked.map_or(ttl, |life_s| Duration::from_secs(life_s.get().into()));
        let attempt = write.notes.begin(core::iter::once(write.key).collect(), life);
        if attempt.peer().is_some_and(|member| !may_hold_writes(space, member)) {
            attempt.forget();
        }
        Self { attempt, space, tunnels }
    }

    /// Returns the member that may have an earlier attempt.
    pub(super) fn decider(&self) -> Option<RegionId> {
        self.attempt.peer()
    }

    /// Returns the write's decider once that is noted durably. It is `member`, unless an earlier attempt has another.
    pub(super) async fn prepare(&self, member: RegionId) -> Result<RegionId, Problem> {
        if let Decider::Peer(decider) = self.attempt.choose() {
            self.attempt.store().await?;
            return Ok(decider);
        }
        if !self.attempt.pass_on(member) {
            return Err(self.unavailable("another attempt of the request is being relayed"));
        }
        self.attempt.store().await?;
        // This region may have begun to serve the space, and decided a retry that found no note.
        let known = self.tunnels.process.spaces.get();
        let listed = known.list.as_ref().and_then(|list| list.get(self.space.id));
        let own = self.tunnels.settings.region.name;
        if listed.is_some_and(|space| space.serving().any(|region| region == own)) {
            self.attempt.withdraw();
            return Err(self.unavailable("this region has just joined it"));
        }
        Ok(member)
    }

    /// Records the answer of the member of the last [`Self::prepare`].
    pub(super) fn record(&self, answered: &Result<HttpResponse, AttemptError>) {
        let is_unapplied = match answered {
            Ok(reply) => is_refusal(reply.status()),
            Err(error) => !matches!(error, AttemptError::Unanswered(_)),
        };
        if is_unapplied {
            self.attempt.withdraw();
        }
    }

    fn unavailable(&self, cause: &str) -> Problem {
        Problem::SpaceUnavailable { space: self.space.name, cause: cause.to_owned() }
    }
}

impl Drop for KeyedRelay<'_> {
    /// An outsider decides nothing, so nothing goes on here after the client has hung up.
    fn drop(&mut self) {
        self.attempt.finish();
    }
}

/// Returns true if `region` may have writes of `space` that will reach the members only later.
fn may_hold_writes(space: &Space, region: RegionId) -> bool {
    space.copy(region).is_some_and(|copy| copy.state.serves() || copy.state == CopyState::Leaving)
}
