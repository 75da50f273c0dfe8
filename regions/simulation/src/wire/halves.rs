//! Each endpoint of a connection has a read half and a write half.

use core::cell::{Cell, RefCell};
use core::pin::Pin;
use core::task::{Context, Poll, Waker};
use std::collections::VecDeque;
use std::io;
use std::rc::Rc;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tombolo_causality::RegionId;
use tombolo_region::host::Connection;

use super::Wire;
use crate::network::{ConnectionId, RegionIndex};

/// The unread bytes above which the sender must wait.
const WINDOW_BYTES: usize = 256 << 10;

#[derive(Debug, Default)]
pub(super) struct ReceiveBuffer {
    frames: RefCell<VecDeque<Vec<u8>>>,
    /// The bytes already read from the first frame.
    read: Cell<usize>,
    unread: Cell<usize>,
    /// The bytes at the end of the last frame that have not arrived yet.
    withheld: Cell<usize>,
    is_closed: Cell<bool>,
    reader: RefCell<Option<Waker>>,
    /// The waker of the sender that waits for buffer space.
    writer: RefCell<Option<Waker>>,
}

fn wake(waker: &RefCell<Option<Waker>>) {
    if let Some(waker) = waker.take() {
        waker.wake();
    }
}

impl ReceiveBuffer {
    pub(super) fn push(&self, frame: Vec<u8>) {
        if frame.is_empty() {
            return;
        }
        self.unread.set(self.unread.get() + frame.len());
        self.frames.borrow_mut().push_back(frame);
        wake(&self.reader);
    }

    pub(super) fn close(&self) {
        self.is_closed.set(true);
        wake(&self.reader);
    }

    pub(super) fn withhold(&self, bytes: usize) {
        self.withheld.set(bytes);
        wake(&self.reader);
    }

    fn readable(&self) -> usize {
        self.unread.get().saturating_sub(self.withheld.get())
    }

    fn read(&self, into: &mut ReadBuf<'_>) {
        let mut frames = self.frames.borrow_mut();
        while into.remaining() > 0
            && self.readable() > 0
            && let Some(frame) = frames.front()
        {
            let left = &frame[self.read.get()..];
            let taken = left.len().min(into.remaining()).min(self.readable());
            into.put_slice(&left[..taken]);
            self.unread.set(self.unread.get() - taken);
            if taken == left.len() {
                frames.pop_front();
                self.read.set(0);
            } else {
                self.read.set(self.read.get() + taken);
            }
        }
        wake(&self.writer);
    }
}

/// Removes the end once both halves are gone.
#[derive(Debug)]
struct EndpointGuard {
    wire: Rc<Wire>,
    connection: ConnectionId,
    region: RegionIndex,
}

impl Drop for EndpointGuard {
    fn drop(&mut self) {
        self.wire.remove_endpoint(self.connection, self.region);
    }
}

#[derive(Debug)]
struct ReadHalf {
    buffer: Rc<ReceiveBuffer>,
    _guard: Rc<EndpointGuard>,
}

#[derive(Debug)]
struct WriteHalf {
    buffer: Rc<ReceiveBuffer>,
    guard: Rc<EndpointGuard>,
}

pub(super) fn split(
    wire: &Rc<Wire>,
    buffer: &Rc<ReceiveBuffer>,
    connection: ConnectionId,
    region: RegionIndex,
    peer: Option<RegionId>,
) -> Connection {
    let guard = Rc::new(EndpointGuard { wire: Rc::clone(wire), connection, region });
    let reader = Box::new(ReadHalf { buffer: Rc::clone(buffer), _guard: Rc::clone(&guard) });
    Connection { reader, writer: Box::new(WriteHalf { buffer: Rc::clone(buffer), guard }), peer }
}

impl AsyncRead for ReadHalf {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.buffer.readable() == 0 && !self.buffer.is_closed.get() {
            self.buffer.reader.replace(Some(context.waker().clone()));
            return Poll::Pending;
        }
        self.buffer.read(into);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for WriteHalf {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        frame: &[u8],
    ) -> Poll<io::Result<usize>> {
        let EndpointGuard { wire, connection, region } = &*self.guard;
        if self.buffer.is_closed.get() {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        let other = wire.with(|state| {
            let other = state.network.other_end(*connection, *region)?;
            state.endpoints.get(&(*connection, other)).cloned()
        });
        if let Some(other) = other.filter(|other| other.unread.get() > WINDOW_BYTES) {
            other.writer.replace(Some(context.waker().clone()));
            return Poll::Pending;
        }
        wire.send(*connection, *region, frame);
        Poll::Ready(Ok(frame.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

impl Drop for WriteHalf {
    fn drop(&mut self) {
        let EndpointGuard { wire, connection, region } = &*self.guard;
        // A machine without power sends no close.
        if wire.with(|state| state.endpoints.contains_key(&(*connection, *region))) {
            wire.close(*connection, *region);
        }
    }
}
