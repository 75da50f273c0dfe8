//! Clients keep the tokens of their answers, and bring them to any region much later.

use core::time::Duration;

use tombolo_causality::VersionVector;
use tombolo_replication::request::ErrorCode;

use super::api::{Action, Answer, Call};
use super::holdings::ChangeId;
use super::{ATTEMPTS_MAX, RETRY, SnapshotWorld, Table};
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

const CLIENTS: usize = 3;
const KEYS: [&str; 2] = ["k", "l"];
/// The most versions and positions that are kept. A new one then replaces any other.
const TOKENS_MAX: usize = 24;
/// The time that most calls wait for their changes. The others do not wait, and are often forwarded.
const WAIT: Duration = Duration::from_millis(100);

/// A version or a position.
#[derive(Clone, Debug)]
pub(super) struct HeldToken {
    text: String,
    /// The item of a version.
    pub(super) item: Option<(Table, &'static str)>,
    pub(super) vector: VersionVector,
    /// The last change that it has seen of each stream.
    pub(super) changes: Vec<ChangeId>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct HeldSession {
    text: Option<String>,
    vector: VersionVector,
    /// The changes that it has seen. It must be told if one is lost.
    pub(super) changes: Vec<ChangeId>,
    /// True if a refusal has told it of a loss, and no call has succeeded since. The refusing region may have lacked
    /// the changes that are left, so the session may be told again.
    pub(super) may_be_told_again: bool,
}

#[derive(Debug, Default)]
pub(super) struct HeldTokens {
    tokens: Vec<HeldToken>,
    sessions: [HeldSession; CLIENTS],
    /// The acknowledged writes to tables without a home. The feed must list those that survive.
    pub(super) writes: Vec<ChangeId>,
    last_value: i64,
}

/// A call with the tokens that it sends.
pub(super) struct Invocation<'a> {
    pub(super) at: RegionIndex,
    pub(super) action: Action,
    pub(super) token: Option<&'a HeldToken>,
    pub(super) session: &'a HeldSession,
}

impl SnapshotWorld {
    /// Makes `count` random calls in the running regions.
    pub(super) async fn make_calls(&mut self, count: usize) -> Result<(), Violation> {
        for _ in 0..count {
            let running = (0..self.sites.len()).filter(|at| self.sites[*at].region().is_some());
            let running: Vec<_> = running.collect();
            if running.is_empty() {
                break;
            }
            let at = self.random.pick(running);
            let token = if self.random.one_in(2) { self.pick_token() } else { None };
            let action = match &token {
                Some(token) => self.action_with(token),
                None if self.random.one_in(4) => Action::ReadFeed,
                None => {
                    let item = (self.random.pick(Table::ALL), self.random.pick(KEYS));
                    self.action_on(item)
                }
            };
            let client = (!self.random.one_in(3)).then(|| self.random.index(CLIENTS));
            self.call(at, action, token.as_ref(), client).await?;
        }
        Ok(())
    }

    /// Makes writes that need no other region, so that the region at `at` uses its next sequences.
    pub(super) async fn write_locally(&mut self, at: RegionIndex) -> Result<(), Violation> {
        for _ in 0..=self.random.below(8) {
            let table = self.random.pick([Table::Plain, Table::Siblings]);
            let action = Action::Put(table, self.random.pick(KEYS), self.next_value());
            self.call(at, action, None, None).await?;
        }
        Ok(())
    }

    /// Checks that the healed regions give each session and each token a definite answer.
    pub(super) async fn try_all_tokens(&mut self) -> Result<(), Violation> {
        for client in 0..CLIENTS {
            self.insist(Action::Get(Table::Plain, KEYS[0]), None, Some(client)).await?;
        }
        for token in self.tokens.tokens.clone() {
            let action = match token.item {
                // A home or a quorum may stay unavailable once a majority of the voters was put back.
                Some((Table::Homed | Table::Quorum, _)) => continue,
                Some((table, key)) => Action::Get(table, key),
                None => Action::ReadFeed,
            };
            self.insist(action, Some(&token), None).await?;
        }
        Ok(())
    }

    async fn insist(
        &mut self,
        action: Action,
        token: Option<&HeldToken>,
        client: Option<usize>,
    ) -> Result<(), Violation> {
        let at = self.random.index(self.sites.len());
        let mut refusal = String::new();
        for _ in 0..ATTEMPTS_MAX {
            let Err(failure) = self.call(at, action, token, client).await?.result else {
                return Ok(());
            };
            if matches!(failure.code, ErrorCode::VersionMismatch | ErrorCode::PositionExpired) {
                return Ok(());
            }
            refusal = failure.detail;
            self.pause(RETRY).await?;
        }
        let name = self.sites[at].name;
        let session = client.map(|client| &self.tokens.sessions[client].vector);
        let token = token.map(|token| &token.vector);
        Err(Invariant::Available.violated(format!(
            "after healing, {name} keeps refusing {action:?} with token {token:?} and session {session:?}: {refusal}"
        )))
    }

    /// Picks a token, and prefers those that have seen a lost write.
    fn pick_token(&mut self) -> Option<HeldToken> {
        let all = self.tokens.tokens.iter();
        let lost: Vec<_> = all.filter(|it| !self.lost_writes(&it.changes).is_empty()).collect();
        if lost.is_empty() || self.random.one_in(3) {
            let index = self.random.index(self.tokens.tokens.len());
            return self.tokens.tokens.get(index).cloned();
        }
        Some(self.random.pick(lost).clone())
    }

    fn action_with(&mut self, token: &HeldToken) -> Action {
        token.item.map_or(Action::ReadFeed, |item| self.action_on(item))
    }

    fn action_on(&mut self, (table, key): (Table, &'static str)) -> Action {
        if self.random.one_in(3) {
            Action::Get(table, key)
        } else {
            Action::Put(table, key, self.next_value())
        }
    }

    fn next_value(&mut self) -> i64 {
        self.tokens.last_value += 1;
        self.tokens.last_value
    }

    /// Makes one call, checks its answer, and keeps its tokens.
    async fn call(
        &mut self,
        at: RegionIndex,
        action: Action,
        token: Option<&HeldToken>,
        client: Option<usize>,
    ) -> Result<Answer, Violation> {
        let session = client.map(|it| self.tokens.sessions[it].clone()).unwrap_or_default();
        let invocation = Invocation { at, action, token, session: &session };
        let call = Call {
            action,
            token: token.map(|token| token.text.clone()),
            session: session.text.clone(),
            wait: if self.random.one_in(3) { Duration::ZERO } else { WAIT },
            bug: self.plan.bug,
        };
        let name = self.sites[at].name;
        let before = self.observe(&invocation);
        let answer =
            self.run_in(at, async move |region| Box::pin(call.answer(&region)).await).await?;
        let answer = answer.map_err(|error| {
            Invariant::Alive.violated(format!("{name} cannot read or write a token: {error}"))
        })?;
        self.drain_events()?;
        self.answered += 1;
        self.log(|| {
            let token = token.map(|token| &token.vector);
            let Answer { result, served_by, told, .. } = &answer;
            let result = result.as_ref().map_err(|failure| &failure.detail);
            format!(
                "{name} gets {action:?} with token {token:?} and session {:?}; {served_by} answers {result:?}, lost {told:?}",
                session.vector
            )
        });
        if answer.served_by != name {
            self.coverage.path(PathKind::Forwarded);
        }
        self.judge(&invocation, &before, &answer).await?;
        self.keep_token(action, &answer)?;
        // A client that misses the answer sends its old session again.
        if let Some(client) = client.filter(|_| !self.random.one_in(3)) {
            self.tokens.sessions[client] = self.next_session(session, &answer)?;
        }
        Ok(answer)
    }

    fn keep_token(&mut self, action: Action, answer: &Answer) -> Result<(), Violation> {
        let Ok(served) = &answer.result else { return Ok(()) };
        let (Some(text), Some(vector)) = (answer.token.clone(), served.vector.clone()) else {
            return Ok(());
        };
        let item = match action {
            Action::Get(table, key) | Action::Put(table, key, _) => Some((table, key)),
            Action::ReadFeed => None,
        };
        if matches!(action, Action::Put(table, ..) if table != Table::Homed) {
            let written = self.identify(served.changes.iter().copied())?;
            self.tokens.writes.extend(written);
        }
        let changes = self.identify(vector.dots())?;
        if self.tokens.tokens.len() == TOKENS_MAX {
            self.tokens.tokens.swap_remove(self.random.index(TOKENS_MAX));
        }
        self.tokens.tokens.push(HeldToken { text, item, vector, changes });
        Ok(())
    }

    /// Returns what the session has seen after `answer`.
    fn next_session(&self, old: HeldSession, answer: &Answer) -> Result<HeldSession, Violation> {
        let text = Some(answer.session.clone());
        let vector = answer.seen.clone();
        if answer.result.is_ok() {
            // The answering region had all changes of the session.
            let changes = self.identify(vector.dots())?;
            return Ok(HeldSession { text, vector, changes, may_be_told_again: false });
        }
        let mut changes = old.changes;
        changes.retain(|change| !answer.told.contains(&change.dot.replica));
        changes.extend(self.identify(vector.dots().filter(|dot| !old.vector.contains(dot)))?);
        let may_be_told_again = old.may_be_told_again || !answer.told.is_empty();
        Ok(HeldSession { text, vector, changes, may_be_told_again })
    }
}
