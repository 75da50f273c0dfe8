//! Input that can be read only once: pipes and standard input.
//!
//! It is copied to a temporary file, so that all of it is checked before anything is written. A
//! program may also keep its output open and send items for ever. Input that pauses, and so far holds
//! nothing but lines of items, is therefore taken for a stream: its further lines are read one by one.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek as _, Write as _};
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::thread;
use std::time::Duration;

use tombolo_datatypes::JsonText;

use crate::fault::{FileFault, LocatedFault};
use crate::item::FileItem;
use crate::json_reader::VALUE_BYTES_MAX;
use crate::position::TextPosition;

/// The size of one read.
const CHUNK_BYTES: usize = 64 << 10;
/// The most queued chunks.
const QUEUE: usize = 4;

/// Input that a background thread reads.
#[derive(Debug)]
pub(crate) struct PipedInput {
    chunks: Receiver<io::Result<Vec<u8>>>,
    chunk: io::Cursor<Vec<u8>>,
}

impl PipedInput {
    pub(crate) fn new(mut source: impl Read + Send + 'static) -> Self {
        let (sender, chunks) = sync_channel(QUEUE);
        thread::spawn(move || {
            loop {
                let mut chunk = vec![0; CHUNK_BYTES];
                let read = match source.read(&mut chunk) {
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                    read => read,
                };
                let is_last = matches!(read, Ok(0) | Err(_));
                let read = read.map(|bytes| {
                    chunk.truncate(bytes);
                    chunk
                });
                if sender.send(read).is_err() || is_last {
                    return;
                }
            }
        });
        Self { chunks, chunk: io::Cursor::default() }
    }

    /// Copies the input to `file`. If it pauses for `pause` after lines of items, returns a reader of the
    /// remaining lines.
    pub(crate) fn copy(
        self,
        file: &mut File,
        pause: Duration,
    ) -> io::Result<Option<Lines<BufReader<Self>>>> {
        let mut has_new_data = false;
        loop {
            match self.chunks.recv_timeout(pause) {
                Err(RecvTimeoutError::Disconnected) => return Ok(None),
                Err(RecvTimeoutError::Timeout) => {
                    if core::mem::take(&mut has_new_data)
                        && let Some(line) = lines_of_items(file)?
                    {
                        return Ok(Some(Lines {
                            text: BufReader::with_capacity(CHUNK_BYTES, self),
                            line,
                        }));
                    }
                }
                Ok(chunk) => {
                    file.write_all(&chunk?)?;
                    has_new_data = true;
                }
            }
        }
    }
}

impl Read for PipedInput {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.chunk.read(buffer)?;
        if read > 0 || buffer.is_empty() {
            return Ok(read);
        }
        // A closed channel marks the end of input.
        let Ok(chunk) = self.chunks.recv() else { return Ok(0) };
        self.chunk = io::Cursor::new(chunk?);
        self.chunk.read(buffer)
    }
}

/// Counts the lines of `file`, if each is an item and the last one is complete.
fn lines_of_items(file: &mut File) -> io::Result<Option<u64>> {
    file.rewind()?;
    let mut lines = Lines { text: BufReader::new(&*file), line: 0 };
    let mut has_items = false;
    let are_items = loop {
        match lines.next_item() {
            None => break has_items,
            Some(Err(_)) => break false,
            Some(Ok(_)) => has_items = true,
        }
    };
    let line = lines.line;
    let bytes = file.seek(io::SeekFrom::End(0))?;
    if !are_items || bytes == 0 {
        return Ok(None);
    }
    let mut last = [0];
    file.seek(io::SeekFrom::End(-1))?;
    file.read_exact(&mut last)?;
    Ok((last == *b"\n").then_some(line))
}

/// A reader of one item per line.
#[derive(Debug)]
pub(crate) struct Lines<R> {
    text: R,
    /// The number of the last line that was read.
    line: u64,
}

impl<R> Lines<BufReader<R>> {
    /// Returns true if the next line has arrived, so that reading it does not wait.
    pub(crate) fn has_line(&self) -> bool {
        self.text.buffer().trim_ascii_start().contains(&b'\n')
    }
}

impl<R: BufRead> Lines<R> {
    /// Returns the next item or its line's fault, or `None` at the end.
    pub(crate) fn next_item(&mut self) -> Option<Result<FileItem, LocatedFault>> {
        let mut line = Vec::new();
        while line.trim_ascii().is_empty() {
            line.clear();
            // A longer line is reported as one that ends too early.
            match self.text.by_ref().take(VALUE_BYTES_MAX as u64).read_until(b'\n', &mut line) {
                Ok(0) => return None,
                Ok(_) => self.line += 1,
                Err(error) => {
                    return Some(Err(LocatedFault::from_io(
                        error,
                        TextPosition::line(self.line + 1),
                    )));
                }
            }
        }
        let at = TextPosition::line(self.line);
        let json = JsonText::parse(&line).map_err(|error| FileFault::Json(error.fault).at(at));
        Some(json.and_then(|json| FileItem::read(at, &json)))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Sender, channel};

    use super::*;

    const PAUSE: Duration = Duration::from_millis(50);
    const A: &str = "{\"key\":\"a\",\"value\":1}\n";

    /// Input that stays open as long as its sender.
    struct Open(Receiver<&'static str>);

    impl Read for Open {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            let text = self.0.recv().unwrap_or_default();
            text.as_bytes().read(buffer)
        }
    }

    fn open(text: &'static str) -> (Sender<&'static str>, PipedInput) {
        let (sender, texts) = channel();
        sender.send(text).unwrap();
        (sender, PipedInput::new(Open(texts)))
    }

    #[test]
    fn input_that_ends_is_copied_whole() {
        let mut file = tempfile::tempfile().unwrap();
        let lines = PipedInput::new(A.as_bytes()).copy(&mut file, Duration::MAX).unwrap();
        assert!(lines.is_none());
        assert_eq!(file.metadata().unwrap().len(), A.len() as u64);
    }

    #[test]
    fn lines_of_items_that_pause_are_a_stream() {
        let (sender, incoming) = open(A);
        let mut file = tempfile::tempfile().unwrap();
        let mut lines = incoming.copy(&mut file, PAUSE).unwrap().unwrap();
        sender.send("\n{\"key\":\"b\",\"va").unwrap();
        sender.send("lue\":2}\n{\"key\":1,}\n").unwrap();
        let b = lines.next_item().unwrap().unwrap();
        assert_eq!((b.at, &*b.key), (TextPosition::line(3), "b"));
        let refused = lines.next_item().unwrap().unwrap_err().to_string();
        assert_eq!(refused, "line 4: unexpected character");
        drop(sender);
        assert!(lines.next_item().is_none());
    }

    #[test]
    fn anything_else_that_pauses_is_read_to_its_end() {
        for text in ["", "\n", "key,value\n", "[\n", "{\"a\":1}\n", "{\"key\":\"a\",\"value\":1}"] {
            let mut file = tempfile::tempfile().unwrap();
            file.write_all(text.as_bytes()).unwrap();
            assert_eq!(lines_of_items(&mut file).unwrap(), None, "{text}");
            assert_eq!(file.stream_position().unwrap(), text.len() as u64);
        }
    }
}
