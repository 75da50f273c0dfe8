//! Fifty editors of one text would cause a write for each keystroke. So one task, their *room*, serves them in rounds.
//!
//! A round takes all events that wait, stores their updates in one write, and then sends that to everybody. No
//! timer delays it: a lone keystroke is written at once, and rounds grow only as writes take time.

mod awareness;
mod document;
mod sync;

use core::convert::Infallible;
use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::Arc;

use actix_http::ws::OpCode;
use tokio::sync::mpsc;
use tokio::time::{Instant, MissedTickBehavior, interval};
use tombolo_actors::GrantedKey;
use tombolo_protocol::Publication;
use tombolo_replication::TableDefinition;

use self::awareness::Awareness;
use self::document::Document;
use self::sync::{Edit, Round};
use crate::close::Close;
use crate::inbox::{Editor, EditorId, EditorRole, Event, ROOM_EVENTS_MAX};
use crate::message::Message;
use crate::outbox::frame;
use crate::rooms::{CHANNEL_PREFIX, Rooms};

/// The time that a room stays open without editors. y-websocket reconnects sooner.
const ROOM_IDLE_MAX: Duration = Duration::from_secs(3);
/// The interval at which a room checks its table, its awareness and its idle time.
const TICK: Duration = Duration::from_secs(1);

pub(crate) struct Room {
    rooms: Arc<Rooms>,
    /// The channel to the rooms of this item in other regions.
    channel: String,
    document: Document,
    awareness: Awareness,
    editors: BTreeMap<EditorId, Box<Editor>>,
    /// The time at which the room opened, or an editor last left.
    last_left: Instant,
}

impl Room {
    pub(crate) fn new(
        rooms: &Arc<Rooms>,
        table: &Arc<TableDefinition>,
        granted: GrantedKey,
    ) -> Result<Self, Close> {
        Ok(Self {
            rooms: Arc::clone(rooms),
            channel: format!("{CHANNEL_PREFIX}{}/{}", granted.table(), granted.key().as_str()),
            document: Document::new(rooms, table, granted)?,
            awareness: Awareness::new(rooms.memory.reserve(0)?),
            editors: BTreeMap::new(),
            last_left: Instant::now(),
        })
    }

    /// Serves until the room is evicted or fails. Every editor then learns the reason.
    pub(crate) async fn run(mut self, mut events: mpsc::Receiver<Event>) {
        let Err(close) = self.serve(&mut events).await;
        events.close();
        // Editors that are still joining have not seen a deleted document. They get `RoomEnded`, and try again.
        while close != Close::Deleted
            && let Ok(event) = events.try_recv()
        {
            if let Event::Joined(_, editor) = event {
                editor.outbox.close(close.clone());
            }
        }
        for (id, editor) in core::mem::take(&mut self.editors) {
            editor.outbox.close(close.clone());
            self.remove(id, Close::RoomEnded);
        }
    }

    async fn serve(&mut self, events: &mut mpsc::Receiver<Event>) -> Result<Infallible, Close> {
        self.publish(&Message::AwarenessQuery);
        self.broadcast_changes(self.document.load().await?).await?;
        let mut tick = interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let mut round = Vec::new();
            tokio::select! {
                count = events.recv_many(&mut round, ROOM_EVENTS_MAX) => match count {
                    0 => return Err(Close::RoomEnded),
                    _ => self.handle_round(round).await?,
                },
                () = self.document.changed() => self.broadcast_changes(self.document.read()?).await?,
                now = tick.tick() => self.handle_tick(now, events)?,
            }
        }
    }

    fn handle_tick(
        &mut self,
        now: Instant,
        events: &mut mpsc::Receiver<Event>,
    ) -> Result<(), Close> {
        self.document.check_available()?;
        let expired = self.awareness.expire(now);
        self.broadcast_states(&expired);
        if self.editors.is_empty() && now >= self.last_left + ROOM_IDLE_MAX {
            self.rooms.evict(events);
        }
        Ok(())
    }

    async fn handle_round(&mut self, events: Vec<Event>) -> Result<(), Close> {
        let mut round = Round::default();
        let mut left = Vec::new();
        // The messages leave the inbox now, but keep their memory until the round ends.
        let mut memory = Vec::new();
        for event in events {
            match event {
                Event::Joined(id, editor) => {
                    self.editors.insert(id, editor);
                    self.request_updates(id);
                    self.send_present(id);
                }
                Event::Received(id, message, space) => {
                    memory.push(space.memory);
                    if let Err(close) = self.handle_message(id, message, &mut round) {
                        left.push((id, close));
                    }
                }
                Event::Left(id) => left.push((id, Close::Left)),
                Event::Published(message, _space) => self.handle_published(message),
            }
        }
        self.sync(round).await?;
        for (id, close) in left {
            self.remove(id, close);
        }
        Ok(())
    }

    fn handle_message(
        &mut self,
        id: EditorId,
        message: Message,
        round: &mut Round,
    ) -> Result<(), Close> {
        let Some(editor) = self.editors.get_mut(&id) else { return Ok(()) };
        let may_write = editor.role == EditorRole::Writer;
        match message {
            Message::StateVector(vector) => {
                round.vectors.insert(id, vector);
            }
            Message::AwarenessQuery => {
                round.queries.insert(id);
            }
            Message::Update(_) if !may_write => {
                editor.outbox.send(&Message::Denial("The token may only read this document"));
            }
            Message::Update(update) => {
                round.edits.push(Edit { id, update, is_answer: false });
            }
            Message::Difference(update) if may_write => {
                editor.is_asked = false;
                round.edits.push(Edit { id, update, is_answer: true });
            }
            Message::Awareness(states) if may_write => {
                let merged = self.awareness.merge(&states, Some(id), Instant::now())?;
                if !merged.removed.is_empty() {
                    editor.outbox.send(&self.awareness.message(&merged.removed));
                }
                self.broadcast_states(&merged.changed);
                self.publish_states(&merged.changed);
            }
            Message::Difference(_) | Message::Awareness(_) | Message::Denial(_) => {}
        }
        Ok(())
    }

    fn handle_published(&mut self, message: Message) {
        match message {
            Message::AwarenessQuery => {
                self.publish_states(&self.awareness.present_here());
            }
            Message::Awareness(states) => match self.awareness.merge(&states, None, Instant::now())
            {
                Ok(merged) => {
                    self.broadcast_states(&merged.changed);
                    self.publish_states(&merged.removed);
                }
                Err(error) => tracing::debug!(%error, "dropped another region's awareness"),
            },
            _ => {}
        }
    }

    /// Closes an editor's socket, and removes its awareness everywhere.
    fn remove(&mut self, id: EditorId, close: Close) {
        if let Some(editor) = self.editors.remove(&id) {
            editor.outbox.close(close);
        }
        self.last_left = Instant::now();
        let removed = self.awareness.remove_editor(id, self.last_left);
        self.broadcast_states(&removed);
        self.publish_states(&removed);
    }

    /// Tells one editor who is present.
    fn send_present(&self, id: EditorId) {
        let present = self.awareness.present();
        if !present.is_empty()
            && let Some(editor) = self.editors.get(&id)
        {
            editor.outbox.send(&self.awareness.message(&present));
        }
    }

    /// Sends the awareness of `clients` to this region's editors.
    fn broadcast_states(&self, clients: &[u64]) {
        if !clients.is_empty() {
            self.broadcast(&self.awareness.message(clients));
        }
    }

    fn broadcast(&self, message: &Message) {
        let frame = frame(&self.rooms.memory, OpCode::Binary, &message.encode());
        for editor in self.editors.values() {
            editor.outbox.push(frame.clone());
        }
    }

    /// Sends the awareness of `clients` to other regions, singly, so that each fits a publication.
    fn publish_states(&self, clients: &[u64]) {
        for &client in clients {
            self.publish(&self.awareness.message(&[client]));
        }
    }

    fn publish(&self, message: &Message) {
        let channel = self.channel.clone().into_bytes();
        self.rooms.region.pubsub().publish(&Publication { channel, payload: message.encode() });
    }
}
