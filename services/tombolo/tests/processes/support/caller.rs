//! A caller sends item requests to any region and records the responses.
//!
//! It also decodes session tokens with the cluster's secret. They reveal the dot of a write and the version
//! of an absent item.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tombolo_causality::{Dot, RegionId, Session, StartTag, VersionVector};
use tombolo_protocol::{SessionKey, decode_session, decode_tagged, encode_tagged};
use tombolo_replication::Consistency;
use tombolo_settings::Settings;
use tombolo_simulation::history::{
    Answer, Operation, RecordedCondition, RecordedOutcome, RecordedRequest,
};

use super::{HttpCallError, HttpClient, HttpReply, LocalCluster, Recorder, escaped};

/// The handling of a response's session token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SessionTokens {
    /// The next request carries the token.
    Kept,
    /// The token is dropped, but the history still records a session.
    Forgotten,
    /// The token is dropped, and no session guarantee is checked.
    None,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct CallOptions {
    pub(crate) condition: Option<RecordedCondition>,
    pub(crate) idempotency_key: Option<String>,
    /// The consistency of a read. Defaults to session consistency.
    pub(crate) level: Option<Consistency>,
}

#[derive(Debug)]
pub(crate) struct RecordingClient {
    client: usize,
    session: usize,
    tokens: SessionTokens,
    token: Option<String>,
    /// The start of each change that an answer has named. A condition must send it back.
    starts: BTreeMap<Dot, StartTag>,
    key: SessionKey,
    regions: BTreeMap<RegionId, HttpClient>,
    recorder: Arc<Recorder>,
}

impl RecordingClient {
    pub(crate) fn new(
        cluster: &LocalCluster,
        client: usize,
        tokens: SessionTokens,
        recorder: &Arc<Recorder>,
    ) -> Self {
        let regions = cluster.all().map(|region| (id(&region.name), region.client()));
        let cluster = Settings::for_region(id("a"), "a").cluster;
        Self {
            client,
            session: 0,
            tokens,
            token: None,
            starts: BTreeMap::new(),
            key: SessionKey::derive(cluster.id.as_str(), cluster.session_secret.as_str()),
            regions: regions.into(),
            recorder: Arc::clone(recorder),
        }
    }

    pub(crate) fn with_timeout(mut self, answer_timeout: Duration) -> Self {
        for client in self.regions.values_mut() {
            client.answer_timeout = answer_timeout;
        }
        self
    }

    /// Drops the token and begins a new session.
    pub(crate) fn begin_session(&mut self) {
        self.session += 1;
        self.token = None;
    }

    /// Sends an item request to `region` and records the outcome.
    pub(crate) fn send(
        &mut self,
        region: &str,
        (table, key): (&str, &str),
        asked: RecordedRequest,
        options: CallOptions,
    ) -> RecordedOutcome {
        let region = id(region);
        let (method, body) = request(&asked);
        let path = path(&asked, (table, key), options.level);
        let token = self.token.take();
        let headers = headers(token.as_deref(), &options, &self.starts);
        let headers: Vec<_> = headers.iter().map(|(name, value)| (*name, &**value)).collect();
        let began = self.recorder.begin();
        let client = self.regions.get_mut(&region).unwrap();
        let answered = client.send(method, &path, &headers, body.as_bytes());
        let (outcome, served_by) = match &answered {
            Ok(reply) => {
                let served_by = reply.header("tombolo-served-by").map_or(region, id);
                (self.outcome(&asked, token.as_deref(), options.level, reply), served_by)
            }
            Err(HttpCallError::NotSent(_)) => {
                (RecordedOutcome::Refused("unreachable".to_owned()), region)
            }
            Err(HttpCallError::Unanswered(_)) => (RecordedOutcome::Unknown, region),
        };
        if self.tokens == SessionTokens::Kept {
            let new = answered.as_ref().ok().and_then(|reply| reply.header("tombolo-session"));
            self.token = new.map(str::to_owned).or(token);
        }
        self.recorder.end(Operation {
            client: self.client,
            session: (self.tokens != SessionTokens::None).then_some(self.session),
            level: options.level.unwrap_or(Consistency::Session),
            region,
            served_by,
            table: table.to_owned(),
            key: key.to_owned(),
            asked,
            condition: options.condition,
            name: options.idempotency_key,
            began,
            ended: began,
            outcome: outcome.clone(),
        });
        outcome
    }

    fn outcome(
        &mut self,
        asked: &RecordedRequest,
        sent: Option<&str>,
        level: Option<Consistency>,
        reply: &HttpReply,
    ) -> RecordedOutcome {
        let code = reply.body["code"].as_str().unwrap_or_default();
        let is_absent = *asked == RecordedRequest::Read && code == "no_such_item";
        if reply.status >= 300 && !is_absent {
            return match reply.body["outcome"].as_str() {
                Some("not_applied") => RecordedOutcome::Refused(code.to_owned()),
                Some("unknown" | "applied_locally") => RecordedOutcome::Unknown,
                _ => panic!("{reply:?}"),
            };
        }
        let before = sent.map(|token| self.read(token)).unwrap_or_default();
        let after = self.read(reply.header("tombolo-session").unwrap());
        let dot = if asked.is_read() { None } else { Some(written(&before, &after)) };
        // The serving region has applied all that the session saw, so the token reveals this item's version.
        let is_in_token = sent.is_none() || level.is_none();
        self.starts.extend(after.tags().iter().map(|tag| (tag.dot, tag)));
        let version = match reply.body["version"].as_str() {
            Some(version) => {
                let version = decode_tagged(version).unwrap();
                self.starts.extend(version.tags.iter().map(|tag| (tag.dot, tag)));
                Some(version.vector)
            }
            None => {
                (is_in_token && *asked != RecordedRequest::ReadLost).then(|| after.read().clone())
            }
        };
        RecordedOutcome::Done(Answer { dot, version, shown: shown(asked, &reply.body) })
    }

    fn read(&self, token: &str) -> Session {
        decode_session(&self.key, token.as_bytes()).unwrap()
    }
}

fn id(name: &str) -> RegionId {
    RegionId::new(name).unwrap()
}

/// The change that a session has made between two tokens.
fn written(before: &Session, after: &Session) -> Dot {
    let mut new = after.written().iter().filter(|(r, seq)| *seq > before.written().get(r));
    let (replica, seq) = new.next().unwrap_or_else(|| panic!("{before:?} {after:?}"));
    assert_eq!(new.next(), None, "{before:?} {after:?}");
    Dot::new(replica, seq)
}

fn request(asked: &RecordedRequest) -> (&'static str, String) {
    match asked {
        RecordedRequest::Read | RecordedRequest::ReadLost => ("GET", String::new()),
        RecordedRequest::Put(value) => ("PUT", value.clone()),
        RecordedRequest::Increment(by) => ("PATCH", json!({"increment": by}).to_string()),
        RecordedRequest::Elements { added, removed } => {
            let [added, removed] = [added, removed].map(|elements| elements.join(","));
            ("PATCH", format!("{{\"add\":[{added}],\"remove\":[{removed}]}}"))
        }
        RecordedRequest::Switch(true) => ("PATCH", json!({"enable": true}).to_string()),
        RecordedRequest::Switch(false) => ("PATCH", json!({"disable": true}).to_string()),
        RecordedRequest::Delete => ("DELETE", String::new()),
        RecordedRequest::Settle => unreachable!("a conflict is settled by its name"),
    }
}

fn path(asked: &RecordedRequest, (table, key): (&str, &str), level: Option<Consistency>) -> String {
    let key = escaped(key);
    if *asked == RecordedRequest::ReadLost {
        return format!("/v1/conflicts?table={table}&key={key}&state=open&limit=1000");
    }
    let level = level.map(|level| format!("?consistency={}", level.name())).unwrap_or_default();
    format!("/v1/tables/{table}/items/{key}{level}")
}

fn headers(
    token: Option<&str>,
    options: &CallOptions,
    starts: &BTreeMap<Dot, StartTag>,
) -> Vec<(&'static str, String)> {
    let condition = options.condition.as_ref().map(|condition| match condition {
        RecordedCondition::Absent => ("If-None-Match", "*".to_owned()),
        RecordedCondition::Present => ("If-Match", "*".to_owned()),
        RecordedCondition::Version(version) => ("If-Match", tag(version, starts)),
    });
    let token = token.map(|token| ("Tombolo-Session", token.to_owned()));
    let name = options.idempotency_key.clone().map(|name| ("Idempotency-Key", name));
    [token, condition, name].into_iter().flatten().collect()
}

fn tag(version: &VersionVector, starts: &BTreeMap<Dot, StartTag>) -> String {
    let tags = version.dots().filter_map(|dot| starts.get(&dot).copied()).collect();
    format!("\"{}\"", encode_tagged(version, &tags).unwrap())
}

/// Returns the item's values in a response, if it has any.
fn shown(asked: &RecordedRequest, body: &Value) -> Option<Vec<String>> {
    let values = |list: &Value, value: &dyn Fn(&Value) -> Option<String>| -> Vec<String> {
        list.as_array().into_iter().flatten().filter_map(value).collect()
    };
    let value = |of: &Value| of.get("value").map(Value::to_string);
    match asked {
        RecordedRequest::ReadLost => {
            Some(values(&body["conflicts"], &|record| value(&record["lost"])))
        }
        _ if body.get("siblings").is_some() => Some(values(&body["siblings"], &value)),
        RecordedRequest::Read => Some(value(body).into_iter().collect()),
        _ => value(body).map(|value| vec![value]),
    }
}
