//! The leader runs the scheduler's loads on blocking threads, and resumes their messages when they end.

use actix::prelude::*;
use tombolo_replication::scheduler::{EndedLoad, Held, LoadId, Needs, Start, Ticket, Wait};
use tombolo_storage::{Fetch, ItemLookup, LoadError, Loaded, Overlay, with_causes};

use super::LeaderActor;
use super::scheduled::{Scheduled, Waiting};
use crate::host::reads::in_background;

/// Returns the rows that `messages` need from a database, if any.
pub(super) fn missing_rows<'a>(
    overlay: &Overlay,
    messages: impl Iterator<Item = &'a dyn Scheduled> + Clone,
) -> Option<Fetch> {
    let keys = messages.clone().flat_map(Scheduled::requests).flat_map(|request| request.keys());
    overlay.missing_with(messages.flat_map(Scheduled::items), keys)
}

impl LeaderActor {
    /// Loads the rows of the messages that wait for them, unless such a load is running.
    pub(super) fn load_rows(&mut self, ctx: &mut Context<Self>) {
        let Some(id) = self.scheduler.begin_row_load() else { return };
        let messages = self.scheduler.waiting_for(Wait::SharedLoad(id));
        let rows = missing_rows(&self.overlay, messages.map(|message| &**message as _));
        let loaded = in_background(move || rows.map_or(Ok(()), Fetch::run));
        Self::spawn_then(ctx, loaded, move |leader, loaded, ctx| {
            leader.end_load(id, loaded.map(|()| None).map_err(LoadError::from), ctx);
        });
    }

    /// Loads the large items of `message`, which the last lookup has found.
    pub(super) fn load_items(
        &mut self,
        id: LoadId,
        ticket: &Ticket,
        message: &mut dyn Scheduled,
        lookup: &ItemLookup,
        ctx: &mut Context<Self>,
    ) {
        let mut load = self.overlay.begin_load(&mut message.items(), lookup);
        let mut limits = self.limits.held_items;
        // A retry of an applied request gets no size limit. Its items may have grown since the first attempt, and a
        // refusal would wrongly tell the client that nothing was applied.
        // After an error the message reads the record again, and reports that.
        let may_be_repeated =
            message.requests().any(|request| match self.overlay.look_up(&request) {
                Ok(records) => matches!(self.machine.repeated(&request, &records), Ok(Some(_))),
                Err(_) => true,
            });
        if may_be_repeated {
            limits.bytes_max = usize::MAX;
        }
        if let Some(memory) = message.memory().filter(|_| !ticket.is_prepared()) {
            load.limit(memory.load_meter(&self.memory), limits);
        }
        let loaded = in_background(|| Ok(load.run().map(Some)));
        let loaded = async { loaded.await? };
        Self::spawn_then(ctx, loaded, move |leader, loaded, ctx| leader.end_load(id, loaded, ctx));
    }

    /// Resumes the messages of a load. Its large items stay in the cache until this returns.
    fn end_load(
        &mut self,
        id: LoadId,
        mut loaded: Result<Option<Loaded>, LoadError>,
        ctx: &mut Context<Self>,
    ) {
        let EndedLoad { owner, sharers } = self.scheduler.end_load(id);
        match &mut loaded {
            Ok(Some(items)) => self.overlay.finish_load(items),
            // The message reads the item again, and reports the error.
            Err(LoadError::Storage(error)) => {
                tracing::warn!(error = with_causes(error), "cannot load the items of a write");
            }
            Ok(None) | Err(LoadError::TooLarge(_) | LoadError::NoMemory(_)) => {}
        }
        match (owner, &loaded) {
            (None, _) => {}
            (Some(owner), Err(LoadError::TooLarge(error))) => {
                owner.message.refuse_boxed((*error).into());
            }
            (Some(owner), Err(LoadError::NoMemory(_))) => self.wait_for_memory(id, owner, ctx),
            (Some(Held { ticket, message }), Ok(_) | Err(LoadError::Storage(_))) => {
                match self.scheduler.start(&ticket, Needs::Nothing, &self.pressure()) {
                    Start::Now => message.run_boxed(ticket, self, ctx),
                    Start::After(wait) => self.scheduler.hold(ticket, message, wait),
                }
            }
        }
        for held in sharers {
            self.resume(held, ctx);
        }
    }

    /// Holds a message until the memory for its load is free. It blocks no other message meanwhile, because the request
    /// that holds the memory may need a load too.
    fn wait_for_memory(
        &mut self,
        id: LoadId,
        Held { ticket, mut message }: Held<Box<dyn Waiting>>,
        ctx: &mut Context<Self>,
    ) {
        let Some(memory) = message.memory() else { return message.run_boxed(ticket, self, ctx) };
        let meter = memory.load_meter(&self.memory);
        self.scheduler.hold(ticket, message, Wait::Memory(id));
        let room = async move { meter.make_room(0).await };
        Self::spawn_then(ctx, room, move |leader, room, ctx| {
            let Some(held) = leader.scheduler.end_wait_for_memory(id) else { return };
            match room {
                Ok(_) => leader.resume(held, ctx),
                Err(error) => held.message.refuse_boxed(error.into()),
            }
        });
    }
}
