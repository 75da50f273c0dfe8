//! A finding names one place that breaks a rule.

use std::fmt;

/// The location and description of a broken rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The file or folder, from the root of the repository.
    pub path: String,
    /// The line, from 1, or `None` for the whole file.
    pub line: Option<usize>,
    /// The problem, and the remedy if it is not obvious.
    pub message: String,
}

impl Finding {
    /// A finding about all of `path`.
    pub fn of(path: impl Into<String>, message: impl Into<String>) -> Self {
        Self { path: path.into(), line: None, message: message.into() }
    }

    /// A finding on one line, counted from 1.
    pub fn at(path: impl Into<String>, line: usize, message: impl Into<String>) -> Self {
        Self { path: path.into(), line: Some(line), message: message.into() }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            Some(line) => write!(f, "{}:{line}: {}", self.path, self.message),
            None => write!(f, "{}: {}", self.path, self.message),
        }
    }
}

/// Formats the findings for a failing test, one per line.
pub fn report(findings: &[Finding]) -> String {
    findings.iter().fold(String::new(), |report, finding| report + "\n  " + &finding.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_names_path_and_line() {
        let findings = [Finding::of("a.rs", "is long"), Finding::at("b.rs", 7, "is wrong")];
        assert_eq!(report(&findings), "\n  a.rs: is long\n  b.rs:7: is wrong");
    }
}
