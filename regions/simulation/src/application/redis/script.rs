//! A script runs one command on a draft in a region's leader. It travels to a home as JSON.

use core::any::Any;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::json;
use tombolo_actors::{
    Client, ClientContext, Commands, Executed, ForwardAnswer, ForwardHandler, ForwardRequest,
    Items, Procedure, Region, RequestError,
};
use tombolo_causality::RegionId;
use tombolo_datatypes::redis::{Draft, Kind, position_between};
use tombolo_protocol::{ItemRequest, ItemResponse};
use tombolo_replication::Key;

use crate::clients::short_key;

/// The field that counts the other fields of a hash.
pub(super) const COUNT: &str = "count";

/// The key that gets each removed number in the same change. It tells of removals whose replies are lost.
pub(super) const REMOVED: Kind = Kind::Set;

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) enum Command {
    /// On a string, this is `SET NX`.
    Add(u64),
    Pop,
    Delete,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Reply {
    pub(super) added: Option<u64>,
    pub(super) removed: Vec<u64>,
    pub(super) is_miscounted: bool,
    pub(super) is_forwarded: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Script {
    keys: [Key; 2],
    kind: Kind,
    command: Command,
    reply: Option<Reply>,
}

/// Runs the scripts that other regions forward.
#[derive(Debug)]
pub(crate) struct ScriptHandler(pub(crate) Region);

impl Script {
    pub(super) fn new(kind: Kind, command: Command) -> Self {
        Self { keys: [kind, REMOVED].map(|it| short_key(it.name())), kind, command, reply: None }
    }

    /// Returns the reply if the command is acknowledged.
    pub(super) async fn send(
        &self,
        client: &mut Client<'_>,
        table: &str,
    ) -> Result<Option<Reply>, RequestError> {
        let encode = &|| json!((self.kind as usize, self.command)).to_string().into_bytes();
        Ok(match client.run(Commands { table, encode }, &|| Box::new(self.clone())).await? {
            Executed::Here(script) => {
                (script as Box<dyn Any>).downcast::<Self>().ok().and_then(|it| it.reply)
            }
            Executed::Elsewhere(body) => {
                decode::<Option<_>>(&body).map(|reply| Reply { is_forwarded: true, ..reply })
            }
        })
    }

    fn edit_lock(&self, draft: &mut Draft) -> Reply {
        let mut reply = Reply::default();
        match self.command {
            Command::Add(_) if !draft.is_empty() => {}
            Command::Add(number) => {
                draft.set(text(number), None);
                reply.added = Some(number);
            }
            Command::Pop | Command::Delete => {
                reply.removed.extend(draft.get(b"").map(|it| parse(&it)));
                draft.delete();
            }
        }
        reply
    }

    fn edit_collection(&self, draft: &mut Draft) -> Reply {
        let all: Vec<_> = draft
            .range(0..usize::MAX)
            .filter(|it| *it.name != *COUNT.as_bytes())
            .cloned()
            .collect();
        let count = draft.get(COUNT.as_bytes()).map_or(0, |it| parse(&it));
        let mut removed = Vec::new();
        match self.command {
            Command::Add(number) if self.kind == Kind::Hash => {
                draft.insert(self.kind, text(number), text(number));
                draft.increment(self.kind, COUNT.as_bytes().into(), text(count + 1));
            }
            Command::Add(number) => {
                let position = position_between(all.last().map(|it| &*it.name), None, number << 1);
                draft.insert(self.kind, position, text(number));
            }
            Command::Pop => removed
                .extend(all.first().and_then(|it| draft.remove(&it.name)).map(|it| parse(&it))),
            Command::Delete => {
                draft.delete();
                removed.extend(all.iter().map(|it| parse(&it.value)));
            }
        }
        Reply {
            added: if let Command::Add(number) = self.command { Some(number) } else { None },
            removed,
            is_miscounted: self.kind == Kind::Hash && count != all.len() as u64,
            is_forwarded: false,
        }
    }
}

impl Procedure for Script {
    fn keys(&self) -> &[Key] {
        &self.keys
    }

    fn run(&mut self, items: &mut dyn Items) {
        let drafts =
            self.keys.each_ref().map(|key| Some(Draft::new(items.get(key).ok()?, items.now_ms())));
        let [Some(mut draft), Some(mut removed)] = drafts else { return };
        let reply = if self.kind == Kind::String {
            self.edit_lock(&mut draft)
        } else {
            self.edit_collection(&mut draft)
        };
        for number in &reply.removed {
            removed.insert(REMOVED, text(*number), Arc::default());
        }
        let drafts = self.keys.iter().zip([draft, removed]);
        let writes = drafts.filter_map(|(key, draft)| Some((key.clone(), draft.into_operation()?)));
        self.reply = items.write(writes.collect()).ok().map(|()| reply);
    }
}

impl ForwardHandler for ScriptHandler {
    fn answer(self: Arc<Self>, _: RegionId, request: ForwardRequest) -> ForwardAnswer {
        let execute = async move |context: &mut ClientContext, request| {
            let ItemRequest::Commands { table, body, .. } = request else {
                unreachable!("only commands reach this handler")
            };
            let (kind, command): (usize, _) = decode(&body);
            let script = Script::new(Kind::ALL[kind], command);
            let reply = script.send(&mut Client::new(&self.0, context), &table).await?;
            Ok(ItemResponse::Replies(json!(reply).to_string().into_bytes()))
        };
        Box::pin(async move { Client::answer_by(&request.body, execute).await.reply })
    }
}

fn decode<'a, T: Deserialize<'a>>(body: &'a [u8]) -> T {
    serde_json::from_slice(body)
        .unwrap_or_else(|error| unreachable!("a link has changed a body: {error}"))
}

fn text(number: u64) -> Arc<[u8]> {
    number.to_string().as_bytes().into()
}

fn parse(value: &[u8]) -> u64 {
    String::from_utf8_lossy(value).parse().unwrap_or(0)
}
