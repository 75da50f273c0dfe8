//! Builds and reads the JSON that many tests use.

use serde_json::{Value, json};

/// Returns a strategy whose home never moves by itself.
pub(crate) fn home_at(region: &str, acks: &str) -> Value {
    json!({"mode": "leader_follower", "home": region, "acks": acks, "failover_after_ms": null})
}

/// Returns a strategy with the default failover.
pub(crate) fn led_by(region: &str, acks: &str) -> Value {
    json!({"mode": "leader_follower", "home": region, "acks": acks})
}

/// Returns one member of each object in `list`.
pub(crate) fn column(list: &Value, member: &str) -> Value {
    list.as_array().unwrap().iter().map(|element| element[member].clone()).collect()
}
