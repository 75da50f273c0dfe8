//! Decodes the text of a file to UTF-8.
//!
//! A byte order mark decides the encoding and is skipped. Without a mark it is the encoding that the
//! user named, or UTF-16 if one of the first two bytes is 0, or UTF-8. Malformed text is an error with
//! its place, never replaced.

use std::io::{self, Read};

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8, UTF_16BE, UTF_16LE};

use crate::TextPosition;
use crate::fault::FileFault;

/// The number of bytes decoded at once.
const CHUNK_BYTES: usize = 64 << 10;
/// The capacity for decoded text: a decoder writes at most three bytes for each that it reads.
const DECODED_BYTES: usize = 3 * CHUNK_BYTES + 16;

/// A reader that decodes to UTF-8. An error about the text itself holds a [`LocatedFault`](crate::LocatedFault).
pub struct DecodingReader<R> {
    source: R,
    decoder: Decoder,
    raw: Vec<u8>,
    decoded: Box<[u8]>,
    /// The part of `decoded` that was not read yet.
    unread: core::ops::Range<usize>,
    at: TextPosition,
    detection: Detection,
    is_at_end: bool,
}

impl<R> core::fmt::Debug for DecodingReader<R> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Text").field("encoding", &self.decoder.encoding()).finish_non_exhaustive()
    }
}

/// The way to detect the encoding if the user names none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detection {
    /// Only a byte order mark tells the encoding, because the text may hold any character.
    MarkOnly,
    /// A byte order mark or the first bytes tell the encoding, because neither JSON nor a table holds NUL.
    MarkOrContent,
}

impl<R: Read> DecodingReader<R> {
    /// The text of `source`, in the encoding `named` unless a byte order mark says otherwise.
    pub fn new(
        mut source: R,
        named: Option<&'static Encoding>,
        detection: Detection,
    ) -> io::Result<Self> {
        let mut raw = Vec::with_capacity(CHUNK_BYTES);
        source.by_ref().take(4).read_to_end(&mut raw)?;
        let (encoding, mark) = match Encoding::for_bom(&raw) {
            Some(_) if raw == [0xFF, 0xFE, 0, 0] => {
                return Err(FileFault::Utf32.at(TextPosition::START).into());
            }
            Some(marked) => marked,
            None => (named.map_or_else(|| detect_encoding(&raw, detection), Ok)?, 0),
        };
        raw.drain(..mark);
        Ok(Self {
            source,
            decoder: encoding.new_decoder_without_bom_handling(),
            raw,
            decoded: vec![0; DECODED_BYTES].into(),
            unread: 0..0,
            at: TextPosition::START,
            detection,
            is_at_end: false,
        })
    }

    /// Decodes the next chunk, which always fits in `decoded`.
    fn decode(&mut self) -> io::Result<()> {
        let capacity = u64::try_from(CHUNK_BYTES - self.raw.len()).unwrap_or_default();
        let read = self.source.by_ref().take(capacity).read_to_end(&mut self.raw)?;
        self.is_at_end = read == 0;
        let (result, _, written) = self.decoder.decode_to_utf8_without_replacement(
            &self.raw,
            &mut self.decoded,
            self.is_at_end,
        );
        self.raw.clear();
        let text = &self.decoded[..written];
        let nul = text.iter().position(|byte| *byte == 0);
        if let Some(nul) = nul.filter(|_| self.detection == Detection::MarkOrContent) {
            return Err(FileFault::Nul.at(self.at.after(&text[..nul])).into());
        }
        self.at = self.at.after(text);
        self.unread = 0..written;
        match result {
            DecoderResult::InputEmpty => Ok(()),
            DecoderResult::OutputFull | DecoderResult::Malformed(..) => {
                let encoding = self.decoder.encoding().name();
                Err(FileFault::Encoding { encoding }.at(self.at).into())
            }
        }
    }
}

/// Detects the encoding from the first bytes of a text without a byte order mark.
fn detect_encoding(beginning: &[u8], detection: Detection) -> io::Result<&'static Encoding> {
    let fault = match (beginning, detection) {
        (_, Detection::MarkOnly) => return Ok(UTF_8),
        ([0, 0, 0xFE, 0xFF] | [0, 0, 0, 1..=u8::MAX] | [1..=u8::MAX, 0, 0, 0], _) => {
            FileFault::Utf32
        }
        ([1..=u8::MAX, 0, ..], _) => return Ok(UTF_16LE),
        ([0, 1..=u8::MAX, ..], _) => return Ok(UTF_16BE),
        ([0x1F, 0x8B, ..], _) => {
            FileFault::Packed { what: "compressed with gzip twice; decompress it first" }
        }
        ([0x28, 0xB5, 0x2F, 0xFD], _) => {
            FileFault::Packed { what: "compressed with zstd; decompress it first" }
        }
        (b"PK\x03\x04", _) => {
            FileFault::Packed { what: "a spreadsheet or a ZIP archive; save it as CSV" }
        }
        _ => return Ok(UTF_8),
    };
    Err(fault.at(TextPosition::START).into())
}

impl<R: Read> Read for DecodingReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.unread.is_empty() && !self.is_at_end {
            self.decode()?;
        }
        let copied = (&self.decoded[self.unread.clone()]).read(buffer)?;
        self.unread.start += copied;
        Ok(copied)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8], named: Option<&str>, detection: Detection) -> Result<String, String> {
        let named = named.map(|label| Encoding::for_label(label.as_bytes()).unwrap());
        let mut text = String::new();
        let read = DecodingReader::new(bytes, named, detection)
            .and_then(|mut it| it.read_to_string(&mut text));
        read.map(|_| text).map_err(|error| error.to_string())
    }

    fn utf_16(text: &str, order: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(order).collect()
    }

    #[test]
    fn a_mark_decides_and_is_passed_over() {
        let text = "{\"é\":\"😀\"}";
        let marked = format!("\u{feff}{text}");
        for bytes in [
            text.as_bytes().to_vec(),
            marked.as_bytes().to_vec(),
            utf_16(&marked, u16::to_le_bytes),
            utf_16(&marked, u16::to_be_bytes),
            utf_16(text, u16::to_le_bytes),
            utf_16(text, u16::to_be_bytes),
        ] {
            assert_eq!(read(&bytes, None, Detection::MarkOrContent).as_deref(), Ok(text));
        }
        assert_eq!(
            read(marked.as_bytes(), Some("latin1"), Detection::MarkOnly).as_deref(),
            Ok(text)
        );
    }

    #[test]
    fn a_code_page_is_named_and_never_guessed() {
        let bytes = b"key,name\na,Andr\xe9\n";
        assert_eq!(
            read(bytes, Some("windows-1252"), Detection::MarkOrContent).unwrap(),
            "key,name\na,André\n"
        );
        assert_eq!(
            read(bytes, None, Detection::MarkOrContent).unwrap_err(),
            "line 2, column 7: the text is not valid UTF-8; save it as UTF-8, or name its \
             encoding, such as --encoding windows-1252"
        );
        // The input ends within a character.
        assert!(
            read(b"\xc3", None, Detection::MarkOrContent)
                .unwrap_err()
                .starts_with("line 1, column 1")
        );
    }

    #[test]
    fn binary_files_are_identified() {
        for (bytes, expected) in [
            (&b"\x1f\x8b\x08\0"[..], "compressed with gzip"),
            (b"PK\x03\x04\x14", "save it as CSV"),
            (b"\xff\xfe\0\0[\0\0\0", "UTF-32"),
            (b"key\0", "line 1, column 4: unexpected NUL"),
        ] {
            let refused = read(bytes, None, Detection::MarkOrContent).unwrap_err();
            assert!(refused.contains(expected), "{refused}");
        }
        assert_eq!(read(b"", None, Detection::MarkOrContent).as_deref(), Ok(""));
    }

    #[test]
    fn a_character_may_lie_across_two_pieces() {
        let text = format!("a{}", "é".repeat(CHUNK_BYTES));
        assert_eq!(read(text.as_bytes(), None, Detection::MarkOrContent).unwrap(), text);
    }
}
