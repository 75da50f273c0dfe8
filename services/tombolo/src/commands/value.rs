//! Reads a JSON value from an argument: a literal, `-` for standard input, or `@FILE`.

use std::fs::File;
use std::io::{self, Read};

use serde_json::value::RawValue;
use tombolo_files::{DecodingReader, Detection, LocatedFault};

use crate::failure::CliError;

/// The read limit. It exceeds every region's limit, so that the region reports its own.
const BYTES_MAX: u64 = 17 << 20;

/// The meaning of an argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ValueKind {
    /// Any JSON value.
    Json,
    /// The content of a JSON string.
    Text,
    /// An object or an array, such as a patch.
    Structure,
}

/// Reads the value that `argument` names, as JSON. Files in UTF-16 or with a byte order mark are converted to
/// UTF-8.
pub(super) fn read(argument: &str, kind: ValueKind) -> Result<Vec<u8>, CliError> {
    let is_text = kind == ValueKind::Text;
    // A text may hold any character, so only a mark shows its encoding.
    let detection = if is_text { Detection::MarkOnly } else { Detection::MarkOrContent };
    let text = match (argument, argument.strip_prefix('@')) {
        ("-", _) => read_all(io::stdin().lock(), "standard input", detection)?,
        (_, Some(file)) => read_named(file, detection)?,
        _ => argument.to_owned(),
    };
    if is_text {
        return serde_json::to_vec(&text).map_err(|error| usage(error.to_string()));
    }
    let place = argument.strip_prefix('@').map(|file| format!(" in {file}")).unwrap_or_default();
    match serde_json::from_str::<&RawValue>(&text) {
        Ok(_) => Ok(text.into_bytes()),
        Err(error) if kind == ValueKind::Structure => {
            Err(usage(format!("the value{place} is not JSON ({error})")))
        }
        Err(error) if text.trim_start().starts_with(['{', '[']) => Err(CliError::Advised {
            failure: Box::new(usage(format!("the value{place} is not JSON ({error})"))),
            advice: r#"JSON has double quotes around names and strings, as in '{"name":"Ada"}'."#
                .to_owned(),
        }),
        Err(error) => Err(usage(format!(
            "the value{place} is not JSON ({error}); to store a string, use --string or quote it: \
             '\"text\"'"
        ))),
    }
}

/// Reads the text of `file`, or of standard input for `-`.
pub(super) fn read_file(file: &str) -> Result<String, CliError> {
    match file {
        "-" => read_all(io::stdin().lock(), "standard input", Detection::MarkOnly),
        file => read_named(file, Detection::MarkOnly),
    }
}

fn read_named(file: &str, detection: Detection) -> Result<String, CliError> {
    read_all(File::open(file).map_err(|source| input(file, source))?, file, detection)
}

fn input(what: &str, source: io::Error) -> CliError {
    CliError::Input { what: what.to_owned(), source }
}

fn read_all(source: impl Read, what: &str, detection: Detection) -> Result<String, CliError> {
    let mut text = Vec::new();
    let decoded = DecodingReader::new(source, None, detection);
    let read = decoded.and_then(|decoded| decoded.take(BYTES_MAX + 1).read_to_end(&mut text));
    let read = read.map_err(|error| match error.downcast::<LocatedFault>() {
        Ok(error) => usage(format!("{what}, {error}")),
        Err(error) => input(what, error),
    })?;
    if u64::try_from(read).is_ok_and(|read| read > BYTES_MAX) {
        return Err(usage(format!("{what} exceeds the limit of {BYTES_MAX} bytes")));
    }
    String::from_utf8(text).map_err(|error| usage(format!("{what}: {error}")))
}

fn usage(detail: String) -> CliError {
    CliError::Usage { detail }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn argument(argument: &str, kind: ValueKind) -> Result<String, u8> {
        let value = read(argument, kind).map_err(|failure| failure.code());
        value.map(|value| String::from_utf8(value).unwrap())
    }

    #[test]
    fn json_is_sent_as_it_is_written() {
        for json in ["1.50", "12345678901234567890123", " [1, 2] ", "\"a\"", "null", "-3"] {
            assert_eq!(argument(json, ValueKind::Json).as_deref(), Ok(json));
        }
    }

    #[test]
    fn invalid_json_is_a_usage_error_without_the_string_flag() {
        for text in ["alice", "", "{", "1 2", "'a'"] {
            assert_eq!(argument(text, ValueKind::Json), Err(2), "{text}");
        }
        assert_eq!(argument("say \"hi\"\n", ValueKind::Text).as_deref(), Ok(r#""say \"hi\"\n""#));
    }

    #[test]
    fn a_file_is_read_and_one_that_is_not_there_is_named() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("value");
        let argument = format!("@{}", file.display());
        let missing = read(&argument, ValueKind::Json).unwrap_err();
        assert!(
            missing.to_string().starts_with(&format!("cannot read {}", file.display())),
            "{missing}"
        );
        std::fs::write(&file, "[1]\n").unwrap();
        assert_eq!(read(&argument, ValueKind::Json).unwrap(), b"[1]\n");
        assert_eq!(read(&argument, ValueKind::Text).unwrap(), br#""[1]\n""#);
        let utf_16 = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [b"\xEF\xBB\xBF[1]\n".to_vec(), utf_16("\u{feff}[1]\n")] {
            std::fs::write(&file, bytes).unwrap();
            assert_eq!(read(&argument, ValueKind::Json).unwrap(), b"[1]\n");
            assert_eq!(read(&argument, ValueKind::Text).unwrap(), br#""[1]\n""#);
        }
        std::fs::write(&file, b"\"Andr\xe9\"").unwrap();
        let refused = read(&argument, ValueKind::Json).unwrap_err();
        assert!(
            refused.to_string().contains("line 1, column 6: the text is not valid UTF-8"),
            "{refused}"
        );
        assert_eq!(refused.code(), 2);
    }
}
