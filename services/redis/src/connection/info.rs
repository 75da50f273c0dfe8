//! `INFO` gives the facts that clients and monitoring tools ask for. It leaves out a field that has no true value here.

use core::fmt::Display;
use core::time::Duration;

use tombolo_region::Backlog;
use tombolo_resp::{Bytes, Reply};

use super::RedisConnection;
use super::commands::CommandResult;
use crate::channels::SubscribeBy;
use crate::statistics::CommandCalls;

/// The version of Redis whose replies these are.
pub(super) const VERSION: &str = "7.0.15";

/// The unit in which Linux reports processor time.
const TICK_MS: u64 = 10;

const COMMANDSTATS: &str = "Commandstats";
const BACKLOG: &str = "Backlog";
const REGIONS: &str = "Regions";

/// The sections that a plain `INFO` leaves out.
const ON_REQUEST: [&str; 3] = [COMMANDSTATS, BACKLOG, REGIONS];

/// An import asks for these sections many times a second, and they need no count of keys.
pub(super) const WITHOUT_COUNT: [&str; 2] = [BACKLOG, REGIONS];

type InfoSection = (&'static str, fn(&RedisConnection<'_>, &mut InfoFields));

const SECTIONS: &[InfoSection] = &[
    ("Server", server),
    ("Clients", clients),
    ("Memory", memory),
    ("Persistence", persistence),
    ("Stats", stats),
    ("Replication", replication),
    (BACKLOG, backlog),
    (REGIONS, regions),
    ("CPU", cpu),
    (COMMANDSTATS, commandstats),
    ("Errorstats", errorstats),
    ("Cluster", |_, fields| fields.add("cluster_enabled", 0)),
    ("Keyspace", super::usage::keyspace),
];

/// The sections on the Sentinel listener.
const SENTINEL_SECTIONS: &[InfoSection] = &[
    ("Server", server),
    ("Clients", clients),
    ("Stats", stats),
    ("CPU", cpu),
    ("Sentinel", super::discovery::info),
];

/// The lines of one section.
#[derive(Default)]
pub(super) struct InfoFields(Vec<String>);

impl InfoFields {
    pub(super) fn add(&mut self, name: &str, value: impl Display) {
        self.0.push(format!("{name}:{value}\r\n"));
    }
}

impl RedisConnection<'_> {
    pub(super) fn info(&mut self, asked: &[Bytes]) -> CommandResult {
        self.share_facts();
        let is_asked =
            |name: &str| asked.iter().any(|word| word.eq_ignore_ascii_case(name.as_bytes()));
        let wants_all = is_asked("all") || is_asked("everything");
        let wants_default = asked.is_empty() || is_asked("default");
        let mut texts = Vec::new();
        let sections =
            if self.entry.socket.is_to_sentinel() { SENTINEL_SECTIONS } else { SECTIONS };
        for (name, fill) in sections {
            if wants_all || is_asked(name) || wants_default && !ON_REQUEST.contains(name) {
                let mut fields = InfoFields::default();
                fill(self, &mut fields);
                texts.push(format!("# {name}\r\n{}", fields.0.concat()));
            }
        }
        Ok(Reply::Verbatim(texts.join("\r\n")))
    }
}

fn server(connection: &RedisConnection<'_>, fields: &mut InfoFields) {
    let region = &connection.server.region;
    let uptime_s = region.now_ms().saturating_sub(region.started_at_ms()) / 1_000;
    fields.add("redis_version", VERSION);
    fields.add("redis_mode", connection.mode());
    fields.add("tombolo_version", env!("CARGO_PKG_VERSION"));
    fields.add("tombolo_region", region.name());
    fields.add("tombolo_space", region.settings().space_name());
    fields.add("tombolo_started_at_ms", region.started_at_ms());
    fields.add("tombolo_string_bytes_max", connection.server.executor.string_bytes_max());
    fields.add("os", std::env::consts::OS);
    fields.add("arch_bits", usize::BITS);
    fields.add("process_id", std::process::id());
    fields.add("run_id", region.replica());
    fields.add("tcp_port", connection.entry.socket.local.port());
    fields.add("server_time_usec", region.now_ms() * 1_000);
    fields.add("uptime_in_seconds", uptime_s);
    fields.add("uptime_in_days", uptime_s / (24 * 60 * 60));
}

fn clients(connection: &RedisConnection<'_>, fields: &mut InfoFields) {
    let server = &connection.server;
    fields.add("connected_clients", server.clients.count());
    fields.add("maxclients", server.region.settings().http.connections_max);
    fields.add("blocked_clients", server.metrics.blocked.get());
    fields.add("tracking_clients", server.with_tracking(|table| table.counts()).clients);
}

fn memory(connection: &RedisConnection<'_>, fields: &mut InfoFields) {
    super::usage::memory(connection, fields);
    fields.add("used_memory_scripts", connection.server.scripts.bytes());
    fields.add("number_of_cached_scripts", connection.server.scripts.count());
}

fn persistence(connection: &RedisConnection<'_>, fields: &mut InfoFields) {
    let region = &connection.server.region;
    fields.add("loading", u8::from(region.is_catching_up()));
    // `redis-cli --stat` reads these two. A region never forks to save its data.
    fields.add("rdb_bgsave_in_progress", 0);
    fields.add("aof_rewrite_in_progress", 0);
    fields.add("aof_enabled", 1);
    fields.add("aof_last_write_status", if region.is_storage_full() { "err" } else { "ok" });
}

fn stats(connection: &RedisConnection<'_>, fields: &mut InfoFields) {
    let server = &connection.server;
    for (name, total) in server.totals_since_reset() {
        fields.add(name, total);
    }
    let traffic = server.statistics.of_all_workers();
    fields.add("instantaneous_ops_per_sec", server.statistics.commands_per_second().round());
    fields.add("total_net_input_bytes", traffic.received_bytes);
    fields.add("total_net_output_bytes", traffic.sent_bytes);
    fields.add("pubsub_channels", server.channels.count(SubscribeBy::Name));
    fields.add("pubsub_patterns", server.channels.count(SubscribeBy::Pattern));
    let tracked = server.with_tracking(|table| table.counts());
    fields.add("tracking_total_keys", tracked.keys);
    fields.add("tracking_total_items", tracked.items);
    fields.add("tracking_total_prefixes", tracked.prefixes);
    fields.add("pubsubshard_channels", server.channels.count(SubscribeBy::Shard));
    fields.add("tombolo_changes_without_events", server.events.changes_without_events());
}

fn replication(connection: &RedisConnection<'_>, fields: &mut InfoFields) {
    fields.add("role", if connection.server.region.is_ready() { "master" } else { "slave" });
    fields.add("connected_slaves", 0);
}

fn backlog(connection: &RedisConnection<'_>, fields: &mut InfoFields) {
    add_backlog(fields, "backlog", connection.client.history.backlog(&connection.server.region));
}

fn regions(connection: &RedisConnection<'_>, fields: &mut InfoFields) {
    let region = &connection.server.region;
    fields.add("members", region.members().members().len());
    let connected_peers = region.connected_peers(0);
    for (nth, (peer, staleness_ms)) in region.staleness_by_member().into_iter().enumerate() {
        let connected = u8::from(connected_peers.contains(&peer));
        let value = format!("region={peer},connected={connected},staleness_ms={staleness_ms}");
        fields.add(&format!("peer{nth}"), value);
    }
    add_backlog(fields, "lacking", connection.client.history.backlog_of_members(region));
}

fn add_backlog(fields: &mut InfoFields, name: &str, entries: Vec<Backlog>) {
    for (nth, Backlog { region, written, received }) in entries.into_iter().enumerate() {
        let value = format!(
            "region={region},replica={},written={},received={received}",
            written.replica, written.seq
        );
        fields.add(&format!("{name}{nth}"), value);
    }
}

fn cpu(_: &RedisConnection<'_>, fields: &mut InfoFields) {
    // The section stays empty without /proc.
    let Ok(stat) = std::fs::read_to_string("/proc/self/stat") else { return };
    // The times are the 12th and the 13th field after the program's name. See proc_pid_stat(5).
    let times = stat.rsplit(')').next().unwrap_or_default().split_whitespace().skip(11);
    for (name, ticks) in ["used_cpu_user", "used_cpu_sys"].into_iter().zip(times) {
        if let Ok(ticks) = ticks.parse::<u64>() {
            let seconds = Duration::from_millis(ticks * TICK_MS).as_secs_f64();
            fields.add(name, format_args!("{seconds:.6}"));
        }
    }
}

fn commandstats(connection: &RedisConnection<'_>, fields: &mut InfoFields) {
    for (name, calls) in connection.server.statistics.of_all_workers().commands {
        let CommandCalls { admitted, rejected, failed, time } = calls;
        let usec = time.as_micros();
        #[expect(clippy::cast_precision_loss, reason = "a mean needs few digits")]
        let mean = usec as f64 / admitted.max(1) as f64;
        let value = format!(
            "calls={admitted},usec={usec},usec_per_call={mean:.2},rejected_calls={rejected},failed_calls={failed}"
        );
        fields.add(&format!("cmdstat_{name}"), value);
    }
}

fn errorstats(connection: &RedisConnection<'_>, fields: &mut InfoFields) {
    for (code, count) in connection.server.statistics.errors() {
        fields.add(&format!("errorstat_{code}"), format_args!("count={count}"));
    }
}
