//! Copying values into an answer would double their memory, and a batch can repeat one large value a thousand times.
//!
//! So a long body shares its values with the items, and copies one chunk at a time as the client reads.

use core::convert::Infallible;
use core::ops::{Deref, DerefMut, Range};
use core::pin::Pin;
use core::task::{Context, Poll};
use std::collections::{BTreeMap, VecDeque};

use actix_web::body::{BodySize, MessageBody};
use actix_web::web::Bytes;
use tombolo_datatypes::JsonText;
use tombolo_region::memory::{Reservation, SMALL_BYTES};

/// The size of a chunk.
const CHUNK_BYTES: usize = SMALL_BYTES;
/// A shorter value is cheaper to copy than to share.
const SHARED_BYTES_MIN: usize = 256;

/// JSON that is being written. It dereferences to the text between the shared values.
#[derive(Debug, Default)]
pub(crate) struct JsonBody {
    text: Vec<u8>,
    shared: VecDeque<SharedValue>,
}

#[derive(Debug)]
struct SharedValue {
    /// The value's place in the text.
    offset: usize,
    value: JsonText,
    unsent: Range<usize>,
}

/// An answer that is sent in chunks, so that the connection holds no second copy.
#[derive(Debug)]
pub(crate) struct LongBody {
    text: Bytes,
    /// The length of the text that is sent.
    offset: usize,
    shared: VecDeque<SharedValue>,
}

/// A body with the reservation that ends when it is sent, or when its connection closes.
pub(crate) struct ReservedBody<B> {
    pub(crate) body: B,
    pub(crate) _reservation: Reservation,
}

/// The memory of a response whose body is a [`LongBody`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct HeldBytes(pub(crate) usize);

impl JsonBody {
    /// Creates a body that will have about this length.
    pub(crate) fn with_capacity(bytes: usize) -> Self {
        Self { text: Vec::with_capacity(bytes.min(CHUNK_BYTES)), shared: VecDeque::new() }
    }

    pub(crate) fn add_value(&mut self, value: &JsonText) {
        self.add_part(value, 0..value.as_str().len());
    }

    pub(crate) fn add_part(&mut self, value: &JsonText, part: Range<usize>) {
        if part.len() < SHARED_BYTES_MIN || self.text.len() + part.len() <= CHUNK_BYTES {
            self.text.extend_from_slice(&value.as_str().as_bytes()[part]);
        } else {
            self.shared.push_back(SharedValue {
                offset: self.text.len(),
                value: value.clone(),
                unsent: part,
            });
        }
    }

    /// Returns the memory of a body that shares values. Each value counts once.
    pub(crate) fn held_bytes(&self) -> Option<HeldBytes> {
        self.shared.front()?;
        let texts = self.shared.iter().map(|shared| shared.value.as_str());
        let distinct: BTreeMap<_, _> = texts.map(|text| (text.as_ptr(), text.len())).collect();
        let list_bytes = self.shared.len() * size_of::<SharedValue>();
        Some(HeldBytes(self.text.len() + list_bytes + distinct.values().sum::<usize>()))
    }

    /// Returns the whole text. It copies the shared values.
    pub(crate) fn into_vec(self) -> Vec<u8> {
        if self.shared.is_empty() {
            return self.text;
        }
        let mut body = LongBody::from(self);
        body.take(body.unsent_bytes())
    }
}

impl Deref for JsonBody {
    type Target = Vec<u8>;

    fn deref(&self) -> &Vec<u8> {
        &self.text
    }
}

impl DerefMut for JsonBody {
    fn deref_mut(&mut self) -> &mut Vec<u8> {
        &mut self.text
    }
}

impl From<Bytes> for LongBody {
    fn from(text: Bytes) -> Self {
        Self { text, offset: 0, shared: VecDeque::new() }
    }
}

impl From<JsonBody> for LongBody {
    fn from(JsonBody { text, shared }: JsonBody) -> Self {
        Self { shared, ..Bytes::from(text).into() }
    }
}

impl LongBody {
    fn unsent_bytes(&self) -> usize {
        let values: usize = self.shared.iter().map(|shared| shared.unsent.len()).sum();
        self.text.len() - self.offset + values
    }

    fn is_sent(&self) -> bool {
        self.offset == self.text.len() && self.shared.is_empty()
    }

    /// Removes and returns the next `bytes`, or the rest.
    fn take(&mut self, bytes: usize) -> Vec<u8> {
        let mut chunk = Vec::with_capacity(bytes);
        while chunk.len() < bytes && !self.is_sent() {
            let room = bytes - chunk.len();
            match self.shared.front_mut() {
                Some(SharedValue { offset, value, unsent }) if *offset == self.offset => {
                    let end = unsent.end.min(unsent.start + room);
                    chunk.extend_from_slice(&value.as_str().as_bytes()[unsent.start..end]);
                    unsent.start = end;
                    if end == unsent.end {
                        self.shared.pop_front();
                    }
                }
                next => {
                    let end =
                        next.map_or(self.text.len(), |next| next.offset).min(self.offset + room);
                    chunk.extend_from_slice(&self.text[self.offset..end]);
                    self.offset = end;
                }
            }
        }
        chunk
    }
}

impl MessageBody for LongBody {
    type Error = Infallible;

    fn size(&self) -> BodySize {
        BodySize::Sized(self.unsent_bytes() as u64)
    }

    fn poll_next(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, Infallible>>> {
        Poll::Ready((!self.is_sent()).then(|| Ok(self.take(CHUNK_BYTES).into())))
    }
}

impl<B: MessageBody + Unpin> MessageBody for ReservedBody<B> {
    type Error = B::Error;

    fn size(&self) -> BodySize {
        self.body.size()
    }

    fn poll_next(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, B::Error>>> {
        Pin::new(&mut self.body).poll_next(task)
    }
}

#[cfg(test)]
mod tests {
    use actix_web::body::to_bytes;

    use super::*;

    #[actix_rt::test]
    async fn a_repeated_value_is_held_once_and_sent_each_time() {
        let value = JsonText::string(&"0123456789".repeat(5_000));
        let mut body = JsonBody::default();
        let mut expected = String::new();
        for between in ["", "", ",", &" ".repeat(CHUNK_BYTES)] {
            body.extend_from_slice(between.as_bytes());
            body.add_value(&value);
            expected.extend([between, value.as_str()]);
        }
        assert!(body.held_bytes().unwrap().0 < 2 * value.as_str().len());
        let body = LongBody::from(body);
        assert_eq!(body.size(), BodySize::Sized(expected.len() as u64));
        assert_eq!(to_bytes(body).await.unwrap(), expected);
    }
}
