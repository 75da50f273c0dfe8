//! A client that has found its master asks no sentinel again. It must be told of a new one, or lose its connection.

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::time::Instant;
use tombolo_causality::RegionId;
use tombolo_redis_executor::channel::SWITCH_MASTER;
use tombolo_resp::Reply;

use super::Master;
use crate::{ServerState, lock};

/// A region keeps its clients if it is ready again within this time.
const GRACE: Duration = Duration::from_secs(1);

impl ServerState {
    /// Announces each change of a master that is named after a region, until the task is aborted.
    pub(crate) async fn follow_masters(self: Arc<Self>) {
        let started_at = Instant::now();
        let mut masters = BTreeMap::<RegionId, Master>::new();
        loop {
            let news = self.peer_news();
            let members = self.region.members();
            let reports = members.listed().iter().map(|member| {
                (member.region, news.get(&member.region).and_then(|news| news.readiness))
            });
            let reports = reports.filter(|(region, _)| *region != self.region.name());
            lock(&self.sentinel.succession).observe(started_at.elapsed(), reports);
            for named in self.named_regions() {
                // Without a master, clients keep the last one.
                let Ok(new) = self.master_named_after(named) else { continue };
                if let Some(old) = masters.insert(named, new.clone()).filter(|old| *old != new) {
                    self.announce_switch(named.as_str(), &old, &new);
                }
            }
            self.next_check().await;
        }
    }

    /// Moves Sentinel clients away from regions that stop being ready, until the task is aborted.
    pub(crate) async fn move_clients(self: Arc<Self>) {
        // It is `None` once the clients are closed. Those that return have chosen this region, and may still read.
        let mut last_ready = None;
        let mut others = Vec::new();
        loop {
            let before = core::mem::replace(&mut others, self.peers.ready());
            if self.region.is_serving() {
                last_ready = Some(Instant::now());
                for (region, status) in before {
                    if others.iter().all(|(other, _)| *other != region) {
                        self.replace_lost(&status.address.parse().map_or(Master::Here, Master::At));
                    }
                }
            } else if !others.is_empty()
                && last_ready.take_if(|at| at.elapsed() >= GRACE).is_some()
                && self.is_sentinel_used()
            {
                self.close_clients();
            }
            self.next_check().await;
        }
    }

    /// Closes all connections of the Redis listener, because those of Sentinel clients look like any other.
    fn close_clients(&self) {
        let mut clients = self.clients.all();
        clients.retain(|client| !client.socket.is_to_sentinel());
        tracing::warn!(
            connections = clients.len(),
            "this region is not ready, so it closes its Redis connections; Sentinel clients move to another region"
        );
        for client in clients {
            self.clients.kill(&client);
        }
    }

    /// Offers this region in place of a lost one, under the names that mean no region. Jedis waits for this message.
    fn replace_lost(&self, lost: &Master) {
        for name in self.master_names() {
            if self.named_region(name.as_bytes()).is_none() {
                self.announce_switch(&name, lost, &Master::Here);
            }
        }
    }

    /// Tells this region's subscribers. Each may need another address for [`Master::Here`].
    fn announce_switch(&self, name: &str, old: &Master, new: &Master) {
        for client in self.clients.all() {
            let channels = self.channels_of(&client);
            let mut heads = Vec::new();
            if channels.is_subscribed(SWITCH_MASTER, &client.outbox) {
                heads.push(vec![Reply::bulk("message")]);
            }
            // On the Redis listener, `*` is an application's pattern, which expects only its own messages.
            if client.socket.is_to_sentinel() {
                for pattern in channels.matching_patterns(SWITCH_MASTER, &client.outbox) {
                    heads.push(vec![Reply::bulk("pmessage"), Reply::Bulk(pattern)]);
                }
            }
            for mut parts in heads {
                let old = self.address_of(old, &client.socket);
                let new = self.address_of(new, &client.socket);
                let text =
                    format!("{name} {} {} {} {}", old.host(), old.port(), new.host(), new.port());
                parts.extend([Reply::bulk(SWITCH_MASTER), Reply::bulk(text)]);
                self.push(&client, Reply::Push(parts));
            }
        }
    }
}
