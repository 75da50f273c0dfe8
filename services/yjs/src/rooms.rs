//! Two editors of one text may connect to different HTTP workers, and must still meet in one room.
//!
//! So a registry opens one room for each item that has editors. It also holds the limits that all rooms share.

use core::pin::pin;
use core::sync::atomic::{AtomicU64, Ordering};
use std::collections::BTreeMap;
use std::sync::Arc;

use actix_web::http::StatusCode;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::spawn_local;
use tombolo_api::mount::{Caller, Refusal, Resource};
use tombolo_protocol::Publication;
use tombolo_region::host::blocking;
use tombolo_region::memory::{Pool, Purpose, UserId};
use tombolo_region::{GrantedKey, RestrictedRegion, current_space, in_space};
use tombolo_replication::{ItemKey, Key, TableDefinition};

use crate::close::CloseCause;
use crate::inbox::{EditorId, RoomEvent, RoomInbox};
use crate::memory::MessageBytes;
use crate::message::YjsMessage;
use crate::metrics::YjsMetrics;
use crate::room::Room;

/// The most open rooms, idle ones included.
const ROOMS_MAX: usize = 10_000;
/// The threads that read large documents and updates at once.
const ROOM_THREADS_MAX: usize = 4;
/// Fewer bytes take less time to read than to hand to another thread.
const INLINE_BYTES: usize = 8 << 10;
/// The start of a room's channel between regions, as in `yjs/TABLE/KEY`.
pub(crate) const CHANNEL_PREFIX: &str = "yjs/";

#[derive(Debug)]
pub(crate) struct Rooms {
    pub(crate) region: RestrictedRegion,
    pub(crate) metrics: Arc<YjsMetrics>,
    pub(crate) message_bytes: MessageBytes,
    /// The open rooms. Each counts for the editor who has opened it.
    open: Pool,
    /// The documents of Hocuspocus's sockets. Each counts as a room for its user, even if its room was open.
    pub(crate) documents: Pool,
    pub(crate) sockets: Pool,
    /// The sockets that have not opened a document yet. Strangers must leave room for editors.
    pub(crate) anonymous_sockets: Pool,
    threads: Semaphore,
    inboxes: Mutex<BTreeMap<ItemKey, RoomInbox>>,
    next_editor: AtomicU64,
}

/// An editor's handle on its room. It keeps the room from being evicted.
pub(crate) struct RoomHandle {
    pub(crate) editor: EditorId,
    pub(crate) inbox: RoomInbox,
}

impl RoomHandle {
    /// Passes on a message of `bytes`, once the inbox has space.
    pub(crate) async fn pass_on(
        &self,
        message: YjsMessage,
        bytes: usize,
    ) -> Result<(), CloseCause> {
        let space = self.inbox.reserve(bytes).await?;
        self.notify(RoomEvent::Received(self.editor, message, space)).await;
        Ok(())
    }

    /// Sends an event. That fails only if the room has ended, which then gives its editors the reason itself.
    pub(crate) async fn notify(&self, event: RoomEvent) {
        self.inbox.send(event).await.ok();
    }
}

/// Returns the table `name`, if its items can be rooms.
pub(crate) fn text_table(caller: &mut Caller, name: &str) -> Result<Arc<TableDefinition>, Refusal> {
    let table = caller.client().table(name)?;
    if !table.shape.data_type.is_text() {
        let detail = format!("Table {name:?} has the type {}, not text", table.shape.data_type);
        return Err(Refusal { status: StatusCode::CONFLICT, code: "wrong_type", detail });
    }
    Ok(table)
}

impl Rooms {
    pub(crate) fn start(region: &RestrictedRegion) -> Arc<Self> {
        let settings = region.settings();
        let pool = |name, units_max| Pool::new(settings.pool_limit(name, units_max));
        // Sockets stay open for long, so they must leave a quarter of the connections for requests.
        let sockets = settings.http.connections_max - settings.http.connections_max / 4;
        let anonymous_sockets = settings.http.connections_max.div_ceil(4);
        let rooms = Arc::new(Self {
            region: region.clone(),
            open: pool("rooms", ROOMS_MAX),
            documents: pool("rooms", ROOMS_MAX),
            sockets: pool("sockets", sockets),
            anonymous_sockets: pool("sockets without a document", anonymous_sockets),
            metrics: Arc::default(),
            message_bytes: MessageBytes::default(),
            threads: Semaphore::new(ROOM_THREADS_MAX),
            inboxes: Mutex::default(),
            next_editor: AtomicU64::new(0),
        });
        let weak = Arc::downgrade(&rooms);
        let mut subscriber = region.pubsub().subscribe(CHANNEL_PREFIX.as_bytes());
        tokio::spawn(async move {
            while let Some((_, publication)) = subscriber.next().await
                && let Some(rooms) = weak.upgrade()
            {
                rooms.deliver(publication);
            }
        });
        rooms
    }

    /// Brings the gauges of the pools up to date.
    pub(crate) fn report_pools(&self) {
        self.metrics.rooms.set(self.open.used() as u64);
        self.metrics.sockets.set(self.sockets.used() as u64);
        self.metrics.anonymous_sockets.set(self.anonymous_sockets.used() as u64);
    }

    pub(crate) fn resources(&self) -> Vec<Resource> {
        let sockets = Resource::count(
            "editor_sockets",
            "the sockets of editors",
            "Raise http.connections_max, or spread the editors over more regions.",
        );
        let rooms = Resource::count(
            "editor_rooms",
            "the rooms of editors",
            "Spread the editors over more regions.",
        );
        let memory = Resource::bytes(
            "editor_memory",
            "the memory of editors' rooms",
            "Spread the editors over more regions. A region with less than 8 GiB can also get more memory.",
        );
        let usage = self.region.memory().usage(Purpose::Rooms);
        vec![
            sockets
                .set_by("http.connections_max")
                .at(self.sockets.used(), self.sockets.units_max()),
            rooms.at(self.open.used(), ROOMS_MAX),
            memory.set_by("region.memory_bytes_max").at(usage.bytes, usage.bytes_max),
        ]
    }

    /// Finds the room of an item, or opens it on this worker.
    pub(crate) fn enter(
        self: &Arc<Self>,
        table: &Arc<TableDefinition>,
        granted: GrantedKey,
        user: Option<UserId>,
    ) -> Result<RoomHandle, Refusal> {
        let editor = EditorId(self.next_editor.fetch_add(1, Ordering::Relaxed));
        let item = ItemKey { table: table.id, key: granted.key().clone() };
        let mut inboxes = self.inboxes();
        if inboxes.get(&item).is_none_or(RoomInbox::is_closed) {
            let inbox = self.open(table, granted, user).map_err(CloseCause::before_socket)?;
            inboxes.insert(item.clone(), inbox);
        }
        Ok(RoomHandle { editor, inbox: inboxes[&item].clone() })
    }

    fn open(
        self: &Arc<Self>,
        table: &Arc<TableDefinition>,
        granted: GrantedKey,
        user: Option<UserId>,
    ) -> Result<RoomInbox, CloseCause> {
        let item = ItemKey { table: table.id, key: granted.key().clone() };
        let rooms = Arc::clone(self);
        let permit = self.open.take(user.clone())?;
        let (inbox, events) = RoomInbox::new(self.region.memory());
        let room = Room::new(self, table, granted, &inbox.account.clone().for_user(user))?;
        let space = current_space();
        spawn_local(async move {
            in_space(space, pin!(room.run(events))).await;
            let mut inboxes = rooms.inboxes();
            // A new room may have taken the place of this one.
            if inboxes.get(&item).is_some_and(RoomInbox::is_closed) {
                inboxes.remove(&item);
            }
            drop(permit);
        });
        Ok(inbox)
    }

    /// Closes an idle room's inbox, unless an editor has just entered.
    pub(crate) fn evict(&self, events: &mut mpsc::Receiver<RoomEvent>) {
        // No editor can enter while the lock is held. The registry itself has one sender.
        let _inboxes = self.inboxes();
        if events.sender_strong_count() == 1 {
            events.close();
        }
    }

    /// Runs `work`, which reads about `bytes`. Large work leaves the HTTP worker.
    pub(crate) async fn compute<T: Send + 'static>(
        &self,
        bytes: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, CloseCause> {
        if bytes <= INLINE_BYTES {
            return Ok(work());
        }
        self.in_background(work).await
    }

    /// Runs `work` on a blocking thread.
    pub(crate) async fn in_background<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, CloseCause> {
        let _permit = self.threads.acquire().await;
        blocking(work).await.map_err(|_| CloseCause::RoomEnded)
    }

    /// Passes another region's message to its room, if that is open and keeps up.
    ///
    /// A lost message does no harm, because editors repeat their awareness.
    fn deliver(&self, Publication { channel, payload }: Publication) {
        let Some(item) = self.item_of_channel(&channel) else { return };
        let bytes = payload.len();
        let Ok(message) = YjsMessage::take(&mut payload.into()) else { return };
        if let Some(inbox) = self.inboxes().get(&item) {
            inbox.offer(message, bytes);
        }
    }

    fn item_of_channel(&self, channel: &[u8]) -> Option<ItemKey> {
        let channel = str::from_utf8(channel).ok()?;
        let (name, key) = channel.strip_prefix(CHANNEL_PREFIX)?.split_once('/')?;
        let table = self.region.view().catalog().by_name(name)?.id;
        Some(ItemKey { table, key: Key::new(key).ok()? })
    }

    fn inboxes(&self) -> MutexGuard<'_, BTreeMap<ItemKey, RoomInbox>> {
        self.inboxes.lock()
    }
}
