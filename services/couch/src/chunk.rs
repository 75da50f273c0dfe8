//! An attachment of 16 MiB is 21 MiB of base64. Writing that at once would double its memory, and hold up the worker.
//!
//! So a chunk of an answer holds only its text, and shares the attachments with their document. It encodes them in
//! short pieces, as the client reads.

use core::ops::{Deref, DerefMut};

use actix_web::web::Bytes;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// The most bytes that become one piece. Base64 needs a multiple of three.
const PIECE_BYTES: usize = 48 << 10;

/// A part of an answer. It dereferences to the text after its last attachment.
#[derive(Debug, Default)]
pub(crate) struct AnswerChunk {
    earlier: Vec<(Bytes, ByteForm)>,
    earlier_length: usize,
    text: Vec<u8>,
}

/// The form in which bytes are sent.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ByteForm {
    Plain,
    Base64,
}

impl ByteForm {
    fn encode(self, bytes: Bytes) -> Bytes {
        match self {
            Self::Plain => bytes,
            Self::Base64 => STANDARD.encode(bytes).into(),
        }
    }

    fn length(self, bytes: usize) -> usize {
        match self {
            Self::Plain => bytes,
            Self::Base64 => bytes.div_ceil(3) * 4,
        }
    }
}

impl AnswerChunk {
    /// Appends `bytes`. It copies only short ones.
    pub(crate) fn attach(&mut self, bytes: Bytes, form: ByteForm) {
        if self.text.len() + bytes.len() <= PIECE_BYTES {
            return self.text.extend_from_slice(&form.encode(bytes));
        }
        let text = core::mem::take(&mut self.text);
        self.earlier_length += text.len() + form.length(bytes.len());
        self.earlier.extend([(text.into(), ByteForm::Plain), (bytes, form)]);
    }

    pub(crate) fn add(&mut self, other: Self) {
        for (bytes, form) in other.earlier {
            self.attach(bytes, form);
        }
        self.text.extend(other.text);
    }

    /// Returns the number of bytes that the client gets. The chunk holds no more than that.
    pub(crate) fn length(&self) -> usize {
        self.earlier_length + self.text.len()
    }

    /// Encodes one piece after the other. None is empty.
    pub(crate) fn into_pieces(self) -> impl Iterator<Item = Bytes> {
        let parts = self.earlier.into_iter().chain([(self.text.into(), ByteForm::Plain)]);
        parts.flat_map(|(bytes, form)| {
            let starts = (0..bytes.len()).step_by(PIECE_BYTES);
            starts.map(move |start| {
                form.encode(bytes.slice(start..bytes.len().min(start + PIECE_BYTES)))
            })
        })
    }

    pub(crate) fn into_vec(self) -> Vec<u8> {
        if self.earlier.is_empty() {
            self.text
        } else {
            self.into_pieces().collect::<Vec<_>>().concat()
        }
    }
}

impl From<Vec<u8>> for AnswerChunk {
    fn from(text: Vec<u8>) -> Self {
        Self { text, ..Self::default() }
    }
}

impl Deref for AnswerChunk {
    type Target = Vec<u8>;

    fn deref(&self) -> &Vec<u8> {
        &self.text
    }
}

impl DerefMut for AnswerChunk {
    fn deref_mut(&mut self) -> &mut Vec<u8> {
        &mut self.text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pieces_of_an_attachment_add_up_to_its_encoding() {
        for length in [0, 1, PIECE_BYTES, 2 * PIECE_BYTES + 1] {
            let bytes: Bytes = (0..=250).cycle().take(length).collect();
            let mut inner = AnswerChunk::default();
            inner.attach(bytes.clone(), ByteForm::Base64);
            inner.push(b'>');
            let mut chunk = AnswerChunk::from(vec![b'<']);
            chunk.add(inner);
            let expected = format!("<{}>", STANDARD.encode(bytes));
            assert_eq!(chunk.length(), expected.len());
            assert_eq!(chunk.into_vec(), expected.as_bytes());
        }
    }
}
