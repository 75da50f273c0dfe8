//! Exports often come as gzip, and `cat *.gz` joins several. The first two bytes tell, not the file's name.
//!
//! Each pass decompresses the file anew, so its plain text needs no room on the disk.

use std::io::{self, BufRead as _, BufReader, ErrorKind, Read};

use flate2::bufread::MultiGzDecoder;

use crate::fault::FileFault;

const MAGIC: [u8; 2] = [0x1F, 0x8B];

/// The plain bytes of a file that may be compressed.
#[derive(Debug)]
pub(crate) enum Decompressed<R> {
    Plain(BufReader<R>),
    Gzip(Box<MultiGzDecoder<BufReader<R>>>),
}

impl<R: Read> Decompressed<R> {
    pub(crate) fn new(file: R) -> io::Result<Self> {
        let mut file = BufReader::new(file);
        if file.fill_buf()?.starts_with(&MAGIC) {
            return Ok(Self::Gzip(Box::new(MultiGzDecoder::new(file))));
        }
        Ok(Self::Plain(file))
    }
}

impl<R: Read> Read for Decompressed<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Plain(file) => file.read(buffer),
            Self::Gzip(decoder) => decoder.read(buffer).map_err(|error| match error.kind() {
                ErrorKind::UnexpectedEof | ErrorKind::InvalidInput | ErrorKind::InvalidData => {
                    io::Error::new(ErrorKind::InvalidData, FileFault::Gzip(error))
                }
                _ => error,
            }),
        }
    }
}
