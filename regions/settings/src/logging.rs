//! `[log]` sets the level and format of the region's log.

use super::field::{words, written_as_text};
use super::reference::Allowed;
use super::section::section;

/// The verbosity of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogLevel {
    /// Problems that need an operator.
    Error,
    /// Also problems that may soon need one.
    Warn,
    /// Also starts, stops, link changes and operator actions.
    Info,
    /// Also individual decisions.
    Debug,
    /// Everything.
    Trace,
}

/// The format of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogFormat {
    /// Human-readable lines.
    Text,
    /// One JSON object per line, for collectors.
    Json,
}

/// A text that is none of the words that are known.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("unknown value")]
pub struct UnknownWord;

words!(LogLevel: Error = "error", Warn = "warn", Info = "info", Debug = "debug", Trace = "trace");
words!(LogFormat: Text = "text", Json = "json");
written_as_text!(LogLevel, LogFormat);

section! {
    /// The region's log.
    "log" Log {
        /// The least severe level that is logged.
        "level" level: LogLevel [None] = LogLevel::Info, Allowed::OneOf(LogLevel::WORDS);
        /// The format: human-readable lines, or one JSON object per line.
        "format" format: LogFormat [None] = LogFormat::Text, Allowed::OneOf(LogFormat::WORDS);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_word_round_trips() {
        for word in LogLevel::WORDS {
            assert_eq!(word.parse::<LogLevel>().unwrap().as_str(), *word);
        }
        for word in LogFormat::WORDS {
            assert_eq!(word.parse::<LogFormat>().unwrap().as_str(), *word);
        }
        assert_eq!("WARN".parse(), Ok(LogLevel::Warn));
        assert_eq!("Json ".parse(), Ok(LogFormat::Json));
        assert_eq!("loud".parse::<LogLevel>(), Err(UnknownWord));
    }
}
