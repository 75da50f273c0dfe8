//! `INFO` shows the keys and the size of the databases that the client may read.
//!
//! Redis has one `maxmemory`, and here each database has its own. So the answer is that of the connection's database:
//! a queue beside a cache sees `noeviction`.

use std::sync::Arc;

use tombolo_redis_executor::{DATABASES, error_reply, table_of};
use tombolo_region::RedisTableSize;
use tombolo_replication::Schema;
use tombolo_resp::Bytes;

use super::RedisConnection;
use super::commands::CommandResult;
use super::info::{InfoFields, WITHOUT_COUNT};

impl RedisConnection<'_> {
    /// Answers `INFO` outside a transaction, where it may wait for a count of keys.
    pub(super) async fn info_after_count(&mut self, asked: &[Bytes]) -> CommandResult {
        if let [only] = asked
            && WITHOUT_COUNT.iter().any(|section| only.eq_ignore_ascii_case(section.as_bytes()))
        {
            return self.info(asked);
        }
        let region = &self.server.region;
        let context = &self.client.context;
        if (0..DATABASES).any(|database| context.grants().may_read(table_of(database), "")) {
            region.await_redis_sizes().await;
        }
        let mut sizes = Vec::new();
        for table in (0..DATABASES).map(table_of) {
            sizes
                .extend(region.redis_size_under_prefix(context, table).await.map_err(error_reply)?);
        }
        self.sizes_under_prefix = sizes;
        let answer = self.info(asked);
        self.sizes_under_prefix.clear();
        answer
    }

    /// Returns the bound of the connection's database, or 0.
    pub(super) fn maxmemory(&self) -> u64 {
        self.schema().bytes_max.unwrap_or(0)
    }

    pub(super) fn maxmemory_policy(&self) -> &'static str {
        let schema = self.schema();
        match schema.bytes_max {
            Some(_) => schema.eviction.name(),
            None => schema.eviction.name_unless_default().unwrap_or("noeviction"),
        }
    }

    /// Returns the schema of the connection's database, or the default if the client cannot see one.
    fn schema(&self) -> Arc<Schema> {
        let name = table_of(self.client.database);
        let is_granted = self.client.context.grants().may_see_definition(name);
        let table = self.client.table(name).filter(|_| is_granted);
        table.map(|table| Arc::clone(&table.shape.schema)).unwrap_or_default()
    }

    fn database_sizes(&self) -> Vec<(usize, RedisTableSize)> {
        let whole = self.server.region.redis_sizes(&self.client.context);
        let find = |database| {
            let mut sizes = whole.iter().chain(&self.sizes_under_prefix);
            let size = sizes.find(|size| size.table.name.as_str() == table_of(database))?;
            Some((database, size.clone()))
        };
        (0..DATABASES).filter_map(find).collect()
    }
}

pub(super) fn memory(connection: &RedisConnection<'_>, fields: &mut InfoFields) {
    let sizes = connection.database_sizes();
    let maxmemory = connection.maxmemory();
    // Alerts divide `used_memory` by `maxmemory`, so both cover the same keys.
    let used = sizes
        .iter()
        .filter(|(database, _)| maxmemory == 0 || *database == connection.client.database);
    add_size(fields, "used_memory", used.map(|(_, size)| size.totals.bytes).sum());
    if let Some(bytes) = tombolo_api::mount::resident_bytes() {
        add_size(fields, "used_memory_rss", bytes);
    }
    fields.add("used_memory_dataset", sizes.iter().map(|(_, size)| size.totals.bytes).sum::<u64>());
    add_size(fields, "maxmemory", maxmemory);
    fields.add("maxmemory_policy", connection.maxmemory_policy());
    fields
        .add("tombolo_all_keys_counted", u8::from(sizes.iter().all(|(_, size)| size.is_complete)));
}

pub(super) fn keyspace(connection: &RedisConnection<'_>, fields: &mut InfoFields) {
    let now_ms = connection.server.region.expiry_ms();
    for (database, RedisTableSize { totals, .. }) in connection.database_sizes() {
        if totals.keys > 0 {
            let ttl_ms = totals.mean_ttl_ms(now_ms);
            let value =
                format!("keys={},expires={},avg_ttl={ttl_ms}", totals.keys, totals.expiring);
            fields.add(&format!("db{database}"), value);
        }
    }
}

/// Adds a size in bytes, and again in the form `1.50M`.
fn add_size(fields: &mut InfoFields, name: &str, bytes: u64) {
    let units = [(1 << 40, 'T'), (1 << 30, 'G'), (1 << 20, 'M'), (1 << 10, 'K')];
    let human = match units.into_iter().find(|(unit, _)| bytes >= *unit) {
        Some((unit, letter)) => {
            format!("{}.{:02}{letter}", bytes / unit, bytes % unit * 100 / unit)
        }
        None => format!("{bytes}B"),
    };
    fields.add(name, bytes);
    fields.add(&format!("{name}_human"), human);
}
