//! A client that has found its master asks no sentinel again. It must be told of a new one, or lose its connection.
//!
//! Jedis follows the `+switch-master` of any sentinel. node-redis ignores that, and asks again after `sdown` or
//! `odown`.
//!
//! A region that is not ready closes its connections. `READONLY` would move only some libraries, and would hide `OOM`
//! from direct clients. A successor keeps its connections when the named region returns, because it cannot tell its own
//! clients from that region's.

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::time::Instant;
use tombolo_causality::RegionId;
use tombolo_keyspace::Readiness;
use tombolo_redis_executor::channel::SWITCH_MASTER;
use tombolo_resp::Reply;

use super::{Master, is_event};
use crate::ServerState;
use crate::clients::ClientEntry;

/// A region keeps its clients if it is ready again within this time.
const GRACE: Duration = Duration::from_secs(1);

/// The reason for a switch.
#[derive(Clone, Copy)]
enum Cause {
    /// The old master is not ready.
    Loss,
    /// The new master is ready again.
    Return,
}

impl ServerState {
    /// Announces each change of a master, until the task is aborted.
    pub(crate) async fn follow_masters(self: Arc<Self>) {
        let started_at = Instant::now();
        // The master of each region's name, as the subscribers know it.
        let mut masters = BTreeMap::<RegionId, (RegionId, Master)>::new();
        loop {
            let news = self.peer_news();
            let members = self.region.members();
            let reports = members.listed().iter().map(|member| {
                (member.region, news.get(&member.region).and_then(|news| news.readiness))
            });
            let reports = reports.filter(|(region, _)| *region != self.region.name());
            let attendance = self.attendance();
            self.sentinel.succession.lock().observe(started_at.elapsed(), &attendance, reports);
            if !self.sentinel.succession.lock().is_minority() {
                self.announce_changes(&mut masters);
            }
            self.next_check().await;
        }
    }

    /// Brings `masters` up to date, and announces each difference.
    fn announce_changes(&self, masters: &mut BTreeMap<RegionId, (RegionId, Master)>) {
        for named in self.named_regions() {
            // Without a master, clients keep the last one.
            let Ok(region) = self.master_named_after(named) else { continue };
            let Ok(new) = self.listener_of(region) else { continue };
            let Some((old_region, old)) = masters.insert(named, (region, new.clone())) else {
                continue;
            };
            if old != new {
                let cause = if self.is_ready(old_region) { Cause::Return } else { Cause::Loss };
                self.announce_switch(named.as_str(), &old, &new, cause);
            }
        }
    }

    fn is_ready(&self, region: RegionId) -> bool {
        if region == self.region.name() {
            return self.region.is_serving();
        }
        self.sentinel.succession.lock().readiness(region) == Some(Readiness::Ready)
    }

    /// Moves Sentinel clients away from regions that stop being ready, until the task is aborted.
    pub(crate) async fn move_clients(self: Arc<Self>) {
        // It is `None` once the clients are closed. Those that return have chosen this region, and may still read.
        let mut last_ready = None;
        // The regions that have been ready, and are not known to be lost. A silent one may be healthy.
        let mut others = BTreeMap::new();
        loop {
            let ready = self.peers.ready();
            if self.region.is_serving() {
                last_ready = Some(Instant::now());
            } else if !ready.is_empty()
                && last_ready.take_if(|at| at.elapsed() >= GRACE).is_some()
                && self.is_sentinel_used()
            {
                self.close_clients();
            }
            others.retain(|region, address: &mut String| {
                let is_lost = !self.is_ready(*region);
                if is_lost {
                    self.replace_lost(&address.parse().map_or(Master::Here, Master::At));
                }
                !is_lost
            });
            let ready = ready.into_iter().filter(|(region, _)| self.is_ready(*region));
            others.extend(ready.map(|(region, status)| (region, status.address)));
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
        if !self.region.is_serving() || self.sentinel.succession.lock().is_minority() {
            return;
        }
        for name in self.master_names() {
            if self.named_region(name.as_bytes()).is_none() {
                self.announce_switch(&name, lost, &Master::Here, Cause::Loss);
            }
        }
    }

    /// Tells this region's subscribers, in Redis Sentinel's words. Each may need another address for [`Master::Here`].
    fn announce_switch(&self, name: &str, old: &Master, new: &Master, cause: Cause) {
        for client in self.clients.all() {
            let words = |master| {
                let address = self.address_of(master, &client.socket);
                format!("{} {}", address.host(), address.port())
            };
            let send = |channel, text: &dyn Fn() -> String| self.send_event(&client, channel, text);
            match cause {
                Cause::Loss => {
                    send(b"+sdown".as_slice(), &|| format!("master {name} {}", words(old)));
                    send(b"+odown", &|| format!("master {name} {} #quorum 1/1", words(old)));
                }
                Cause::Return => {
                    send(b"-sdown", &|| format!("master {name} {}", words(new)));
                    send(b"-odown", &|| format!("master {name} {}", words(new)));
                }
            }
            send(SWITCH_MASTER, &|| format!("{name} {} {}", words(old), words(new)));
        }
    }

    /// Sends an event once for each subscription of `client` that matches. Most clients have none, and need no text.
    fn send_event(&self, client: &ClientEntry, channel: &[u8], text: &dyn Fn() -> String) {
        let channels = self.channels_of(client);
        let mut heads = Vec::new();
        if channels.is_subscribed(channel, &client.outbox) {
            heads.push(vec![Reply::bulk("message")]);
        }
        for pattern in channels.matching_patterns(channel, &client.outbox) {
            // On the Redis listener, `*` is an application's pattern, which expects only its own messages.
            if client.socket.is_to_sentinel() || is_event(&pattern) {
                heads.push(vec![Reply::bulk("pmessage"), Reply::Bulk(pattern)]);
            }
        }
        for mut parts in heads {
            parts.extend([Reply::bulk(channel), Reply::bulk(text())]);
            self.push(client, Reply::Push(parts));
        }
    }
}
