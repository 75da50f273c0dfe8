//! Anybody can open a provider's socket, because the tokens follow the handshake.
//!
//! So a socket gets little time and memory until it has opened a document. Messages that precede their document's
//! token are dropped: the provider syncs after it, and that brings all its edits.

use core::convert::Infallible;
use core::time::Duration;
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};
use std::sync::Arc;

use actix_web::http::StatusCode;
use tokio::task::spawn_local;
use tokio::time::timeout;
use tombolo_api::mount::{Refusal, SocketLogin, SocketLogins};
use tombolo_region::memory::{PoolPermit, PoolRefusal, Purpose};
use tombolo_replication::Key;

use super::document::OpenDocument;
use super::message::{self, DocumentName, ProviderMessage, ProviderVersion};
use crate::close::CloseCause;
use crate::inbox::{Editor, EditorRole, RoomEvent};
use crate::message::YjsMessage;
use crate::outbox::EditorOutbox;
use crate::rooms::{Rooms, text_table};
use crate::sender::EditorSender;
use crate::socket::{MessageReader, SocketProtocol};

/// The time in which a socket must open its first document.
const PROVIDER_LOGIN_WAIT_MAX: Duration = Duration::from_secs(10);
/// The most open documents of one socket.
const SOCKET_DOCUMENTS_MAX: usize = 1_000;
/// The memory of an open document beside its name and its token.
const OPEN_DOCUMENT_BYTES: usize = 4 << 10;

pub(super) struct ProviderConnection {
    rooms: Arc<Rooms>,
    outbox: Arc<EditorOutbox>,
    table: String,
    logins: SocketLogins,
    socket: PoolPermit,
    /// Counts the socket until it opens its first document.
    anonymous: Option<PoolPermit>,
    /// A socket whose documents are all closed still counts for this login, and ends with it.
    last_login: Option<Rc<SocketLogin>>,
    /// True while the client may be of version 2, which sends no message for a token that it lacks.
    may_omit_token: bool,
    documents: BTreeMap<DocumentName, Weak<OpenDocument>>,
}

impl SocketProtocol for ProviderConnection {
    /// The awareness of no client, for the document without a name.
    const KEEPALIVE: &'static [u8] = &[0, 1, 1, 0];

    fn close_cause(cause: CloseCause) -> CloseCause {
        match cause {
            CloseCause::Refused(refusal) if refusal.status == StatusCode::UNAUTHORIZED => {
                CloseCause::LoginEnded(refusal)
            }
            other => other,
        }
    }

    async fn read(&mut self, reader: &mut MessageReader) -> Result<Infallible, CloseCause> {
        if self.logins.are_required() {
            reader.refuse_long_messages();
        }
        let opened = timeout(PROVIDER_LOGIN_WAIT_MAX, self.open_first(reader)).await;
        opened.map_err(|_| CloseCause::NoLogin)??;
        reader.allow_long_messages();
        loop {
            self.handle_next(reader).await?;
        }
    }
}

impl ProviderConnection {
    pub(super) fn new(
        rooms: &Arc<Rooms>,
        outbox: &Arc<EditorOutbox>,
        table: &str,
        logins: SocketLogins,
    ) -> Result<Self, PoolRefusal> {
        Ok(Self {
            rooms: Arc::clone(rooms),
            outbox: Arc::clone(outbox),
            table: table.to_owned(),
            may_omit_token: !logins.are_required(),
            logins,
            socket: rooms.sockets.take(None)?,
            anonymous: Some(rooms.anonymous_sockets.take(None)?),
            last_login: None,
            documents: BTreeMap::new(),
        })
    }

    async fn open_first(&mut self, reader: &mut MessageReader) -> Result<(), CloseCause> {
        while self.anonymous.is_some() {
            self.handle_next(reader).await?;
        }
        Ok(())
    }

    async fn handle_next(&mut self, reader: &mut MessageReader) -> Result<(), CloseCause> {
        let mut bytes = reader.next().await?;
        let length = bytes.len();
        let name = DocumentName::take(&mut bytes)?;
        let document = self.document(&name);
        if let Some(document) = &document {
            bytes = reader.hand_over(bytes, &document.room);
        }
        let message = ProviderMessage::parse(bytes)?;
        let of_yjs =
            if let ProviderMessage::Yjs(message) = &message { Some(message) } else { None };
        reader.check_size(length, of_yjs)?;
        match (message, document) {
            (ProviderMessage::Token(token, version), _) => {
                self.may_omit_token &= version == ProviderVersion::Unstated && !token.is_empty();
                self.handle_token(&name, &token, version).await?;
            }
            (ProviderMessage::Yjs(message), Some(document)) => {
                document.pass_on(message, length).await?;
            }
            (ProviderMessage::Yjs(YjsMessage::StateVector(vector)), None)
                if self.may_omit_token =>
            {
                self.handle_token(&name, "", ProviderVersion::Unstated).await?;
                if let Some(document) = self.document(&name) {
                    let vector = reader.hand_over(vector, &document.room);
                    document.pass_on(YjsMessage::StateVector(vector), length).await?;
                }
            }
            (ProviderMessage::Close, Some(document)) => document.handle_close(),
            // No hook runs here. Hocuspocus's own server drops a stateless message too, unless it has one. Passing it
            // on would let one editor speak as the server to all others.
            (ProviderMessage::Stateless, _) | (_, None) => {}
        }
        Ok(())
    }

    fn document(&self, name: &DocumentName) -> Option<Rc<OpenDocument>> {
        self.documents.get(name)?.upgrade().filter(|document| document.sender.is_open())
    }

    /// A provider does not repeat a denied token. So a refusal that may pass closes the socket instead.
    async fn handle_token(
        &mut self,
        name: &DocumentName,
        token: &str,
        version: ProviderVersion,
    ) -> Result<(), CloseCause> {
        match Box::pin(self.open(name, token, version)).await {
            Err(CloseCause::Refused(Refusal { status, detail, .. }))
                if status.is_client_error() && status != StatusCode::TOO_MANY_REQUESTS =>
            {
                if let Some(document) = self.document(name) {
                    document.sender.close(CloseCause::Left);
                }
                self.outbox.send(name.address(), message::denied(&detail));
                Ok(())
            }
            opened => opened,
        }
    }

    /// Opens a document, or gives an open one the rights of a new token.
    async fn open(
        &mut self,
        name: &DocumentName,
        token: &str,
        version: ProviderVersion,
    ) -> Result<(), CloseCause> {
        let (mut caller, login) = self.logins.log_in(token).await?;
        let key = Key::new(name.key())
            .map_err(|error| bad_key(format!("Invalid document name: {error}")))?;
        let granted = caller.client().grant_key(&self.table, key);
        let granted = granted.map_err(|error| self.logins.deny(&caller, error))?;
        let role = EditorRole::of(&mut caller, &granted);
        let table = text_table(&mut caller, &self.table)?;
        self.socket.assign(caller.user())?;
        self.outbox.set_user(caller.user());
        self.last_login.clone_from(&login);
        let address = name.address();
        if let Some(document) = self.document(name) {
            let room = &document.room;
            caller.set_account(room.inbox.account.clone());
            document.login.replace(login);
            self.outbox.send(address, message::authenticated(role));
            room.notify(RoomEvent::Renewed(room.editor, Box::new(caller), role)).await;
            return Ok(());
        }

        self.documents.retain(|_, document| {
            document.upgrade().is_some_and(|document| document.sender.is_open())
        });
        if self.documents.len() == SOCKET_DOCUMENTS_MAX {
            let detail = format!("A socket takes at most {SOCKET_DOCUMENTS_MAX} documents");
            return Err(Refusal { status: StatusCode::FORBIDDEN, code: "forbidden", detail }.into());
        }
        let permit = self.rooms.documents.take_within_share(caller.user())?;
        let room = self.rooms.enter(&table, granted, caller.user())?;
        let bytes = OPEN_DOCUMENT_BYTES + 2 * address.len() + token.len();
        caller.set_account(room.inbox.account.clone());
        let memory = caller.account().try_reserve(Purpose::Rooms, bytes)?;
        self.outbox.send(address.clone(), message::authenticated(role));
        let sender = EditorSender::new(&self.outbox, address.clone());
        room.notify(RoomEvent::Joined(room.editor, Editor::new(caller, Arc::clone(&sender), role)))
            .await;
        // Nothing waits from here on, so an editor that has joined always gets the task with which it leaves.
        let document = OpenDocument::new(room, sender, login, permit, memory);
        self.documents.insert(name.clone(), Rc::downgrade(&document));
        self.anonymous = None;
        let metrics = Arc::clone(&self.rooms.metrics);
        spawn_local(document.run(Arc::clone(&self.outbox), address, version, metrics));
        Ok(())
    }
}

fn bad_key(detail: String) -> Refusal {
    Refusal { status: StatusCode::BAD_REQUEST, code: "bad_key", detail }
}
