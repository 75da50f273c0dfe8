//! `CONFIG` shows the settings with which Redis comes nearest to this region.
//!
//! Most are fixed. `CONFIG SET` accepts the value that such a one has, because libraries set what they need at their start.

use tombolo_keyspace::matches;
use tombolo_redis_executor::{DATABASES, error_reply};
use tombolo_replication::access::Scope;
use tombolo_resp::{Bytes, Reply};
use tombolo_settings::KeyspaceEvents;

use super::RedisConnection;
use super::commands::{CommandResult, subcommand, unknown_subcommand};
use crate::ServerState;
use crate::error::{excerpt, integer};

type Getter = fn(&RedisConnection<'_>) -> String;

/// Checks the grant and the value. It changes nothing yet, because a later parameter may be refused.
type Setter = fn(&RedisConnection<'_>, &[u8]) -> Result<ParameterChange, Reply>;

type ParameterChange = Box<dyn FnOnce(&ServerState)>;

struct ConfigParameter {
    name: &'static str,
    get: Getter,
    set: Option<Setter>,
}

const fn fixed(name: &'static str, get: Getter) -> ConfigParameter {
    ConfigParameter { name, get, set: None }
}

static PARAMETERS: &[ConfigParameter] = &[
    ConfigParameter {
        name: "notify-keyspace-events",
        get: |connection| connection.server.events.setting().to_string(),
        set: Some(set_keyspace_events),
    },
    ConfigParameter {
        name: "tracking-table-max-keys",
        get: |connection| connection.server.with_tracking(|table| table.keys_max()).to_string(),
        set: Some(set_tracked_keys_max),
    },
    fixed("save", |_| String::new()),
    fixed("appendonly", |_| "yes".to_owned()),
    fixed("appendfsync", |_| "always".to_owned()),
    fixed("databases", |_| DATABASES.to_string()),
    fixed("maxmemory", |connection| connection.maxmemory().to_string()),
    fixed("maxmemory-policy", |connection| connection.maxmemory_policy().to_owned()),
    fixed("cluster-enabled", |_| "no".to_owned()),
    fixed("min-replicas-to-write", |_| "0".to_owned()),
    fixed("timeout", |_| "0".to_owned()),
    fixed("stream-node-max-entries", |_| "100".to_owned()),
    fixed("port", |connection| connection.entry.socket.local.port().to_string()),
    fixed("maxclients", |connection| {
        connection.server.region.settings().http.connections_max.to_string()
    }),
    fixed("proto-max-bulk-len", |connection| connection.limits().argument_bytes_max.to_string()),
];

/// Applications add the letters that they need at their start. Only an operator can take away those of another.
fn set_keyspace_events(
    connection: &RedisConnection<'_>,
    value: &[u8],
) -> Result<ParameterChange, Reply> {
    let setting = String::from_utf8_lossy(value).parse::<KeyspaceEvents>().map_err(|error| {
        Reply::error(format!("ERR CONFIG SET failed: 'notify-keyspace-events': {error}"))
    })?;
    let grants = connection.client.context.grants();
    if grants.check_unconfined(Scope::Operate).is_ok() {
        return Ok(Box::new(move |server| server.events.set(|_| setting)));
    }
    grants.check_some_table(Scope::Write).map_err(error_reply)?;
    Ok(Box::new(move |server| server.events.set(|present| present.union(setting))))
}

fn set_tracked_keys_max(
    connection: &RedisConnection<'_>,
    value: &[u8],
) -> Result<ParameterChange, Reply> {
    connection.client.context.grants().check_unconfined(Scope::Operate).map_err(error_reply)?;
    let Ok(keys_max) = integer(value)?.try_into() else {
        return Err(Reply::error("ERR tracking-table-max-keys cannot be negative"));
    };
    Ok(Box::new(move |server| server.with_tracking(|table| table.set_keys_max(keys_max))))
}

impl RedisConnection<'_> {
    pub(super) fn config(&mut self, arguments: &[Bytes]) -> CommandResult {
        let (name, arguments) = subcommand(arguments);
        match (name.as_str(), arguments) {
            ("get", [_, ..]) => Ok(self.get_parameters(arguments)),
            ("set", [_, ..]) if let (pairs, []) = arguments.as_chunks() => {
                self.set_parameters(pairs)
            }
            ("resetstat", []) => {
                self.client
                    .context
                    .grants()
                    .check_unconfined(Scope::Operate)
                    .map_err(error_reply)?;
                self.share_facts();
                self.server.reset_statistics();
                Ok(Reply::OK)
            }
            _ => unknown_subcommand("config", &name),
        }
    }

    fn get_parameters(&self, patterns: &[Bytes]) -> Reply {
        let mut parts = Vec::new();
        for ConfigParameter { name, get, .. } in PARAMETERS {
            if patterns
                .iter()
                .any(|pattern| matches(&pattern.to_ascii_lowercase(), name.as_bytes()))
            {
                parts.extend([Reply::bulk(name), Reply::bulk(get(self))]);
            }
        }
        Reply::Map(parts)
    }

    fn set_parameters(&self, pairs: &[[Bytes; 2]]) -> CommandResult {
        let mut named = Vec::new();
        let mut changes = Vec::new();
        for [name, value] in pairs {
            let name = excerpt(name).to_ascii_lowercase();
            let refusal =
                |cause: &str| Err(Reply::error(format!("ERR CONFIG SET failed: '{name}' {cause}")));
            let Some(parameter) = PARAMETERS.iter().find(|parameter| parameter.name == name) else {
                return refusal("is no parameter of Tombolo");
            };
            if named.contains(&parameter.name) {
                return refusal("is a duplicate parameter");
            }
            named.push(parameter.name);
            let present = (parameter.get)(self);
            if let Some(set) = parameter.set {
                changes.push(set(self, value)?);
            } else if !value.eq_ignore_ascii_case(present.as_bytes()) {
                if name.starts_with("maxmemory") {
                    let table = tombolo_redis_executor::table_of(self.client.database);
                    let option = if name == "maxmemory" {
                        "--bytes-max SIZE"
                    } else {
                        "--bytes-max SIZE --eviction POLICY"
                    };
                    return refusal(&format!(
                        "follows the table; run `tombolo tables alter {table} {option}`"
                    ));
                }
                return refusal(&format!("is '{present}', and a Redis client cannot change it"));
            }
        }
        for change in changes {
            change(&self.server);
        }
        Ok(Reply::OK)
    }
}
