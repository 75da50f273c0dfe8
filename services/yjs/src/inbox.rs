//! Editors go on typing while their room waits for a write. The room's inbox holds their messages meanwhile.
//!
//! When it is full, sockets are no longer read, so TCP slows the editors down.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::JoinHandle;
use tombolo_api::mount::Caller;
use tombolo_region::GrantedKey;
use tombolo_region::memory::{Account, MemoryBudget, Purpose, Reservation, SMALL_BYTES};

use crate::close::CloseCause;
use crate::memory::EDITOR_MEMORY_WAIT_MAX;
use crate::message::YjsMessage;
use crate::sender::EditorSender;

/// The most events that wait for one room. It also bounds the updates that share a write.
pub(crate) const ROOM_EVENTS_MAX: usize = 4_096;
/// The most bytes of those events. A larger message waits alone.
const ROOM_EVENTS_BYTES_MAX: u32 = 1 << 20;
/// The memory of an event beside its message.
const EVENT_BYTES: usize = 128;
/// A longer message is reserved while it arrives. A shorter one counts as part of its connection until then.
pub(crate) const SHORT_MESSAGE_BYTES: usize = 128 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct EditorId(pub(crate) u64);

/// The rights that an editor's grant gives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EditorRole {
    Reader,
    Writer,
}

impl EditorRole {
    pub(crate) fn of(caller: &mut Caller, key: &GrantedKey) -> Self {
        if caller.client().may_write(key) { Self::Writer } else { Self::Reader }
    }
}

/// An editor as its room knows it. Dropping it closes its sender, so none outlives its room.
#[derive(Debug)]
pub(crate) struct Editor {
    pub(crate) caller: Caller,
    pub(crate) sender: Arc<EditorSender>,
    pub(crate) role: EditorRole,
    /// True while the editor has not yet answered the room's state vector.
    pub(crate) is_asked: bool,
    /// The task that answers its last state vector, if the document is long.
    pub(crate) answer: Option<JoinHandle<()>>,
    /// The acknowledgements that Hocuspocus's provider waits for.
    pub(crate) unacknowledged: usize,
    /// True if it may only read, and has edits that the room lacks.
    pub(crate) has_refused_edits: bool,
}

impl Editor {
    pub(crate) fn new(caller: Caller, sender: Arc<EditorSender>, role: EditorRole) -> Box<Self> {
        Box::new(Self {
            caller,
            sender,
            role,
            is_asked: false,
            answer: None,
            unacknowledged: 0,
            has_refused_edits: false,
        })
    }
}

#[derive(Debug)]
pub(crate) enum RoomEvent {
    Joined(EditorId, Box<Editor>),
    Received(EditorId, YjsMessage, InboxPermit),
    /// The editor has sent another token.
    Renewed(EditorId, Box<Caller>, EditorRole),
    Left(EditorId),
    /// The room of the same item in another region has published this.
    Published(YjsMessage, InboxPermit),
}

/// A message's part of the inbox and of the region's memory.
#[derive(Debug)]
pub(crate) struct InboxPermit {
    _bytes: OwnedSemaphorePermit,
    pub(crate) memory: Reservation,
}

#[derive(Clone, Debug)]
pub(crate) struct RoomInbox {
    events: mpsc::Sender<RoomEvent>,
    space: Arc<Semaphore>,
    budget: MemoryBudget,
    /// The room's account. Messages move to it, so that the room never waits for their memory.
    pub(crate) account: Account,
}

impl RoomInbox {
    pub(crate) fn new(budget: &MemoryBudget) -> (Self, mpsc::Receiver<RoomEvent>) {
        let (events, receiver) = mpsc::channel(ROOM_EVENTS_MAX);
        let space = Arc::new(Semaphore::new(ROOM_EVENTS_BYTES_MAX as usize));
        (Self { events, space, budget: budget.clone(), account: budget.account() }, receiver)
    }

    /// Waits for space for a message.
    pub(crate) async fn reserve(&self, bytes: usize) -> Result<InboxPermit, CloseCause> {
        let permits =
            u32::try_from(bytes + EVENT_BYTES).unwrap_or(u32::MAX).min(ROOM_EVENTS_BYTES_MAX);
        let permit = Arc::clone(&self.space).acquire_many_owned(permits).await;
        let permit = permit.map_err(|_| CloseCause::RoomEnded)?;
        let mut memory = self.account.empty(Purpose::Arriving);
        let queued = ROOM_EVENTS_BYTES_MAX as usize - self.space.available_permits();
        if queued > SMALL_BYTES && bytes <= SHORT_MESSAGE_BYTES {
            // On the account of a large room, a keystroke would wait behind long requests.
            let mut own = self.budget.account().empty(Purpose::Arriving);
            own.resize_within(bytes + EVENT_BYTES, EDITOR_MEMORY_WAIT_MAX).await?;
            memory.set(own.bytes());
        }
        Ok(InboxPermit { _bytes: permit, memory })
    }

    pub(crate) async fn send(&self, event: RoomEvent) -> Result<(), CloseCause> {
        self.events.send(event).await.map_err(|_| CloseCause::RoomEnded)
    }

    /// Adds another region's message. Drops it if the inbox or the memory is full.
    pub(crate) fn offer(&self, message: YjsMessage, bytes: usize) {
        if let Some(space) = self.try_reserve(bytes) {
            self.events.try_send(RoomEvent::Published(message, space)).ok();
        }
    }

    fn try_reserve(&self, bytes: usize) -> Option<InboxPermit> {
        let permits = u32::try_from(bytes).ok()?;
        let permit = Arc::clone(&self.space).try_acquire_many_owned(permits).ok()?;
        let memory = self.account.try_reserve(Purpose::Rooms, bytes + EVENT_BYTES).ok()?;
        Some(InboxPermit { _bytes: permit, memory })
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.events.is_closed()
    }
}

impl Drop for Editor {
    fn drop(&mut self) {
        self.sender.close(CloseCause::RoomEnded);
        self.answer.iter().for_each(JoinHandle::abort);
    }
}
