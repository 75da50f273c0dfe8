//! Clients send and get their tokens as text, as with the REST API. A token that loses its start ids on the way shows.

use core::error::Error;
use core::time::Duration;
use std::sync::Arc;

use tombolo_causality::{Dot, RegionId, ReplicaId, Session, StartTags, VersionVector};
use tombolo_datatypes::{JsonText, Operation};
use tombolo_protocol::{SessionKey, decode_session, decode_tagged, encode_session, encode_tagged};
use tombolo_region::{
    Applied, Client, ClientContext, ForwardAnswer, ForwardHandler, ForwardRequest, Guarantees,
    Observer, Region, RequestError,
};
use tombolo_replication::Key;
use tombolo_replication::feed::{FeedQuery, OneEntry, Since};
use tombolo_replication::leader::Condition;
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{Failure, ItemWrite, Ttl, WriteOptions};

use super::Table;
use crate::bug::Bug;
use crate::events::{Events, ObservedEvent};
use crate::network::RegionIndex;

/// The time that a call waits for the answers of other regions.
const TIMEOUT: Duration = Duration::from_millis(400);

/// A running region. It answers forwarded requests, and reports its commits to the world.
#[derive(Debug)]
pub(super) struct SiteApi {
    pub(super) region: Region,
    at: RegionIndex,
    events: Events,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Get(Table, &'static str),
    /// Writes a value that no other call has.
    Put(Table, &'static str, i64),
    ReadFeed,
}

#[derive(Debug)]
pub(super) struct Call {
    pub(super) action: Action,
    /// The version in the condition, or the position in the feed.
    pub(super) token: Option<String>,
    pub(super) session: Option<String>,
    pub(super) wait: Duration,
    pub(super) bug: Option<Bug>,
}

/// The result of a call that has succeeded.
#[derive(Debug)]
pub(super) struct Served {
    /// The version of an item that has a value, or the next position.
    pub(super) vector: Option<VersionVector>,
    /// The change of a write, or those of a page's entries.
    pub(super) changes: Vec<Dot>,
}

#[derive(Debug)]
pub(super) struct Answer {
    pub(super) result: Result<Served, Failure>,
    /// The text of [`Served::vector`].
    pub(super) token: Option<String>,
    pub(super) session: String,
    /// The changes that the new session token names.
    pub(super) seen: VersionVector,
    /// The streams of which the session is told that it has lost changes.
    pub(super) told: Vec<ReplicaId>,
    pub(super) served_by: RegionId,
    /// True if the region has refused the position as lost, and not because its journal begins later.
    pub(super) is_position_lost: bool,
}

impl SiteApi {
    pub(super) fn attach(region: Region, at: RegionIndex, events: Events) -> Arc<Self> {
        let api = Arc::new(Self { region, at, events });
        let observer: Arc<dyn Observer> = Arc::<Self>::clone(&api);
        api.region.data().set_observer(&observer);
        let handler: Arc<dyn ForwardHandler> = Arc::<Self>::clone(&api);
        api.region.peers().set_forward_handler(&handler);
        api
    }
}

impl Observer for SiteApi {
    fn applied(&self, _: Applied) {}

    fn committed(&self, payload: &[u8]) {
        self.events.push(ObservedEvent::Committed(self.at, payload.to_vec()));
    }
}

impl ForwardHandler for SiteApi {
    fn answer(self: Arc<Self>, _: RegionId, request: ForwardRequest) -> ForwardAnswer {
        Box::pin(async move { Client::answer(&self.region, &request.body, None).await.reply })
    }
}

impl Call {
    /// Answers the call in `region`. It fails only if a token cannot be read or written.
    pub(super) async fn answer(self, region: &Region) -> Result<Answer, Box<dyn Error>> {
        let key = SessionKey::derive("simulated", "secret");
        let session = self.session.map(|text| decode_session(&key, text.as_bytes()));
        let mut session: Session = session.transpose()?.unwrap_or_default();
        let mut token = self.token.as_deref().map(decode_tagged).transpose()?;
        if self.bug == Some(Bug::StartIdsIgnored) {
            session.set_tags(StartTags::new());
            token = token.map(|token| token.vector.into());
        }

        let lost_positions = region.metrics().lost_positions.get();
        let mut context = ClientContext::new(Hop::First, session);
        let mut client = Client::new(region, &mut context);
        let guarantees = Guarantees { wait: self.wait, timeout: TIMEOUT, ..Guarantees::default() };
        let condition = token.clone().map(|version| Condition::Versions(vec![version]));
        let result = match self.action {
            Action::Get(table, key) => {
                let key = Key::new(key)?;
                let found = client.get(table.name(), &key, condition.as_ref(), guarantees).await;
                found.map(|found| Served {
                    vector: found.item.value.is_some().then_some(found.item.version),
                    changes: Vec::new(),
                })
            }
            Action::Put(table, key, value) => {
                let write = ItemWrite {
                    table: table.name().to_owned(),
                    key: Key::new(key)?,
                    operation: Operation::Put(JsonText::from(value)),
                    condition,
                    ttl: Ttl::Unnamed,
                };
                let options = WriteOptions { guarantees, ..WriteOptions::default() };
                client.write(&[write], &options).await.map(|written| Served {
                    vector: written.items.into_iter().next().map(|it| it.item.version),
                    changes: written.dot.into_iter().collect(),
                })
            }
            Action::ReadFeed => {
                read_feed(&mut client, token.map_or(Since::Now, Since::After), guarantees).await
            }
        };
        drop(client);

        let starts = context.starts(region);
        let vector = result.as_ref().ok().and_then(|served| served.vector.as_ref());
        let token = vector.map(|vector| encode_tagged(vector, &starts.tags(vector))).transpose()?;
        context.tag_session(region);
        Ok(Answer {
            result: result.map_err(|error| error.failure()),
            token,
            session: encode_session(&key, &context.session, VersionVector::new)?.text,
            seen: context.session.seen(),
            told: context.lost.into_keys().collect(),
            served_by: context.served_by.unwrap_or(region.name()),
            is_position_lost: region.metrics().lost_positions.get() > lost_positions,
        })
    }
}

async fn read_feed(
    client: &mut Client<'_>,
    since: Since,
    guarantees: Guarantees,
) -> Result<Served, RequestError> {
    let query =
        FeedQuery { since, limit: 1_000, one_entry: OneEntry::PerChange, ..FeedQuery::default() };
    let page = client.changes(&query, guarantees).await?;
    let changes = page.entries.iter().map(|entry| entry.written.dot).collect();
    Ok(Served { vector: Some(page.next), changes })
}
