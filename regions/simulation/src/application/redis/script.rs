//! A script runs one command on a draft in a region's leader.

use core::any::Any;
use std::sync::{Arc, mpsc};

use tombolo_actors::{
    Client, ClientContext, Commands, Executed, Items, Procedure, Region, RequestError,
};
use tombolo_causality::Session;
use tombolo_datatypes::redis::{Draft, Kind, position_between};
use tombolo_replication::Key;
use tombolo_replication::read_router::Hop;

use crate::clients::short_key;

/// The field that counts the other fields of a hash.
pub(super) const COUNT: &str = "count";

#[derive(Clone, Copy, Debug)]
pub(super) enum Command {
    Add(u64),
    Pop,
    Delete,
}

#[derive(Clone, Debug)]
pub(super) struct Reply {
    pub(super) removed: Vec<u64>,
    pub(super) is_miscounted: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Script {
    key: Key,
    kind: Kind,
    command: Command,
    /// It learns of each removal, even if the reply is lost.
    doomed: mpsc::Sender<u64>,
    reply: Option<Reply>,
}

impl Script {
    pub(super) fn new(kind: Kind, command: Command, doomed: mpsc::Sender<u64>) -> Self {
        Self { key: short_key(kind.name()), kind, command, doomed, reply: None }
    }

    /// Returns the reply if the command is acknowledged. No region forwards it to a home.
    pub(super) async fn send(
        &self,
        region: &Region,
        table: &str,
    ) -> Result<Option<Reply>, RequestError> {
        let mut context = ClientContext::new(Hop::Forwarded, Session::new());
        let commands = Commands { table, encode: &Vec::new };
        let executed =
            Client::new(region, &mut context).run(commands, &|| Box::new(self.clone())).await?;
        let Executed::Here(script) = executed else { return Ok(None) };
        Ok((script as Box<dyn Any>).downcast::<Self>().ok().and_then(|it| it.reply))
    }

    fn edit(&self, draft: &mut Draft) -> Reply {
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
        Reply { removed, is_miscounted: self.kind == Kind::Hash && count != all.len() as u64 }
    }
}

impl Procedure for Script {
    fn keys(&self) -> &[Key] {
        core::slice::from_ref(&self.key)
    }

    fn run(&mut self, items: &mut dyn Items) {
        let Ok(state) = items.get(&self.key) else { return };
        let mut draft = Draft::new(state, items.now_ms());
        let reply = self.edit(&mut draft);
        for number in &reply.removed {
            // The workload may have ended.
            self.doomed.send(*number).ok();
        }
        let writes = draft.into_operation().map(|it| (self.key.clone(), it));
        self.reply = items.write(writes.into_iter().collect()).ok().map(|()| reply);
    }
}

fn text(number: u64) -> Arc<[u8]> {
    number.to_string().as_bytes().into()
}

fn parse(value: &[u8]) -> u64 {
    String::from_utf8_lossy(value).parse().unwrap_or(0)
}
