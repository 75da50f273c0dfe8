//! A connection subscribes to channels, and passes their messages on between its replies.

use core::future::pending;
use core::pin::pin;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use tombolo_keyspace::matches;
use tombolo_redis_executor::channel::{check_grant, check_lengths};
use tombolo_redis_executor::error_reply;
use tombolo_replication::access::Scope;
use tombolo_resp::{Bytes, Reply};

use super::commands::{CommandResult, subcommand, unknown_subcommand};
use super::{Closed, RedisConnection};
use crate::channels::{SubscribeBy, SubscriberOutbox, SubscriptionSets, notifications};
use crate::clients::ClientEntry;
use crate::events::Audience;
use crate::{ServerState, sentinel};

/// The memory of a subscription beside its name.
const SUBSCRIPTION_BYTES: usize = 160;

/// The comparisons that `PUBSUB CHANNELS` may need at worst.
const LISTING_COMPARISONS: usize = 32 << 20;

/// The channels and the patterns of one connection, until it is dropped.
pub(super) struct Subscriptions {
    server: Arc<ServerState>,
    client: Arc<ClientEntry>,
    subscribed: SubscriptionSets<BTreeSet<Bytes>>,
    pub(super) outbox: Arc<SubscriberOutbox>,
    pub(super) bytes: usize,
}

impl Subscriptions {
    pub(super) fn new(server: &Arc<ServerState>, client: &Arc<ClientEntry>) -> Self {
        Self {
            server: Arc::clone(server),
            client: Arc::clone(client),
            subscribed: SubscriptionSets::default(),
            outbox: Arc::clone(&client.outbox),
            bytes: 0,
        }
    }

    pub(super) fn count(&self) -> usize {
        self.subscribed.names.len() + self.subscribed.patterns.len() + self.subscribed.shards.len()
    }

    pub(super) fn count_by(&self, by: SubscribeBy) -> usize {
        self.subscribed.get(by).len()
    }

    /// Ends all subscriptions, and drops the unread messages.
    pub(super) fn clear(&mut self) {
        for by in SubscribeBy::ALL {
            for name in self.all(by) {
                self.remove(by, &name);
            }
        }
        self.outbox.take();
    }

    fn all(&self, by: SubscribeBy) -> Vec<Bytes> {
        self.subscribed.get(by).iter().cloned().collect()
    }

    /// Subscribes to all of `names`, or to none. Returns those that are new.
    fn add<'n>(
        &mut self,
        by: SubscribeBy,
        names: &'n [Bytes],
    ) -> Result<BTreeSet<&'n Bytes>, Reply> {
        let added = names.iter().filter(|name| !self.subscribed.get(by).contains(*name)).collect();
        let percent = self.server.region.settings().jwt.pool_percent_max;
        self.server.channels_of(&self.client).subscribe(by, &added, &self.outbox, percent)?;
        for &name in &added {
            self.subscribed.get_mut(by).insert(name.clone());
            self.bytes += SUBSCRIPTION_BYTES + name.len();
            self.server.metrics.subscriptions.inc();
            if self.client.socket.is_to_sentinel() {
                continue;
            }
            self.server.peers.add_subscribers(by, name, 1);
            if by.may_get_events(name) {
                self.server.events.add_listener(Audience::Subscription);
            }
        }
        Ok(added)
    }

    fn remove(&mut self, by: SubscribeBy, name: &[u8]) {
        if self.subscribed.get_mut(by).remove(name) {
            self.server.channels_of(&self.client).unsubscribe(by, name, &self.outbox);
            self.bytes -= SUBSCRIPTION_BYTES + name.len();
            self.server.metrics.subscriptions.dec();
            if self.client.socket.is_to_sentinel() {
                return;
            }
            self.server.peers.add_subscribers(by, name, -1);
            if by.may_get_events(name) {
                self.server.events.remove_listener(Audience::Subscription);
            }
        }
    }

    /// Returns the reply that confirms a change of subscriptions. Its count leaves out the `unconfirmed` ones.
    fn confirmation(
        &self,
        by: SubscribeBy,
        verb: &str,
        name: Option<&Bytes>,
        unconfirmed: usize,
    ) -> Reply {
        let verb = match by {
            SubscribeBy::Name => verb.to_owned(),
            SubscribeBy::Pattern => format!("p{verb}"),
            SubscribeBy::Shard => format!("s{verb}"),
        };
        let shards = self.subscribed.shards.len();
        let count = if by == SubscribeBy::Shard { shards } else { self.count() - shards };
        Reply::Push(vec![
            Reply::bulk(verb),
            name.cloned().into(),
            Reply::count(count - unconfirmed),
        ])
    }
}

impl Drop for Subscriptions {
    fn drop(&mut self) {
        self.clear();
    }
}

impl RedisConnection<'_> {
    /// Sends as many messages as the client has room for.
    pub(super) fn send_messages(&mut self) -> Result<(), Closed> {
        while !self.stream.is_congested()
            && let Some(message) = self.subscriptions.outbox.pop()
        {
            self.stream.push(Cow::Borrowed(&message.reply), self.client.protocol);
        }
        if self.subscriptions.outbox.has_overflowed() {
            self.server.metrics.closed_slow.inc();
            return Err(Closed);
        }
        Ok(())
    }

    pub(super) fn send_all_messages(&mut self) {
        for message in self.subscriptions.outbox.take() {
            self.stream.push(Cow::Borrowed(&message.reply), self.client.protocol);
        }
    }

    /// Confirms each name, or refuses all with one error. Clients take a second error for the next command's reply.
    pub(super) async fn subscribe(
        &mut self,
        by: SubscribeBy,
        names: &[Bytes],
    ) -> Result<(), Closed> {
        if let Err(error) = names.iter().try_for_each(|name| self.check_subscription(by, name)) {
            self.send(error);
            return Ok(());
        }
        // Only patterns can lack room, and they take little memory. Channels are added as their memory is reserved.
        let step = if by == SubscribeBy::Pattern { names.len() } else { 1 };
        for names in names.chunks(step) {
            match self.subscriptions.add(by, names) {
                Ok(added) => self.confirm(by, names, added).await?,
                Err(error) => self.send(error),
            }
        }
        Ok(())
    }

    async fn confirm(
        &mut self,
        by: SubscribeBy,
        names: &[Bytes],
        mut added: BTreeSet<&Bytes>,
    ) -> Result<(), Closed> {
        for name in names {
            added.remove(name);
            self.send(self.subscriptions.confirmation(by, "subscribe", Some(name), added.len()));
            self.wait_for_room().await?;
            while self.lacks_memory() {
                self.wait(pin!(pending())).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn unsubscribe(
        &mut self,
        by: SubscribeBy,
        names: &[Bytes],
    ) -> Result<(), Closed> {
        let names = if names.is_empty() { self.subscriptions.all(by) } else { names.to_vec() };
        if names.is_empty() {
            self.send(self.subscriptions.confirmation(by, "unsubscribe", None, 0));
        }
        for name in &names {
            self.end_subscription(by, name);
            self.wait_for_room().await?;
        }
        Ok(())
    }

    /// Ends the subscriptions that a new token does not grant.
    pub(super) fn drop_forbidden_subscriptions(&mut self) {
        for by in SubscribeBy::ALL {
            for name in self.subscriptions.all(by) {
                if self.check_subscription(by, &name).is_err() {
                    self.end_subscription(by, &name);
                }
            }
        }
    }

    fn end_subscription(&mut self, by: SubscribeBy, name: &Bytes) {
        self.subscriptions.remove(by, name);
        // After the confirmation, a client would take a message for a reply.
        self.share_facts();
        self.send_all_messages();
        self.send(self.subscriptions.confirmation(by, "unsubscribe", Some(name), 0));
    }

    /// Checks the grant for the names in a `PUBSUB` command.
    pub(super) fn check_pubsub(&self, arguments: &[Bytes]) -> Result<(), Reply> {
        let (name, names) = subcommand(arguments);
        let by = match name.as_str() {
            "channels" | "shardchannels" => SubscribeBy::Pattern,
            "numsub" | "shardnumsub" => SubscribeBy::Name,
            _ => return Ok(()),
        };
        names.iter().try_for_each(|name| self.check_channel(by, name))
    }

    /// Answers a `PUBSUB` command that has passed [`Self::check_pubsub`].
    pub(super) fn pubsub(&self, arguments: &[Bytes]) -> CommandResult {
        let (name, arguments) = subcommand(arguments);
        let channels = &self.server.channels;
        let granted = |by| {
            channels.names(by).into_iter().filter(move |name| self.check_channel(by, name).is_ok())
        };
        let by = if name.starts_with("shard") { SubscribeBy::Shard } else { SubscribeBy::Name };
        match (name.as_str(), arguments) {
            ("channels" | "shardchannels", [] | [_]) => {
                // Each byte from a pattern's first star on may be compared with each byte of a name.
                let pattern = arguments.iter().flat_map(|pattern| pattern.iter());
                let tail_bytes = pattern.skip_while(|byte| **byte != b'*').count();
                let name_bytes: usize = granted(by).map(|name| name.len()).sum();
                if tail_bytes * name_bytes > LISTING_COMPARISONS {
                    return Err(Reply::error("ERR the pattern is too long for this many channels"));
                }
                let names = granted(by)
                    .filter(|name| arguments.iter().all(|pattern| matches(pattern, name)));
                Ok(Reply::Array(names.map(Reply::Bulk).collect()))
            }
            ("numsub" | "shardnumsub", names) => {
                let mut counts = Vec::new();
                for name in names {
                    counts.extend([
                        Reply::Bulk(name.clone()),
                        Reply::Integer(self.server.peers.subscribers(by, name)),
                    ]);
                }
                Ok(Reply::Array(counts))
            }
            ("numpat", []) => Ok(Reply::count(granted(SubscribeBy::Pattern).count())),
            _ => unknown_subcommand("pubsub", &name),
        }
    }

    fn check_subscription(&self, by: SubscribeBy, name: &[u8]) -> Result<(), Reply> {
        // Only Sentinel's own events are published there.
        if self.entry.socket.is_to_sentinel() {
            return check_lengths(name, &[]);
        }
        if !notifications::is_reserved(name) {
            return self.check_channel(by, name);
        }
        if by != SubscribeBy::Name || !notifications::is_of_one_key(name) {
            check_lengths(name, &[])?;
        }
        self.client.context.grants().check_some_table(Scope::Read).map_err(error_reply)
    }

    fn check_channel(&self, by: SubscribeBy, name: &[u8]) -> Result<(), Reply> {
        check_lengths(name, &[])?;
        if sentinel::is_event(name) {
            return Ok(());
        }
        // A pattern must be granted whatever it matches, so only its literal start counts.
        check_grant(self.client.context.grants(), Scope::Read, by.literal(name))
    }
}
