//! A step of the tour is one command, the region that it asks, and the result that it must have.

use core::fmt;

use tombolo_replication::request::ErrorCode;

use crate::output::quoted;

/// The cities of the demo's regions, in the order of those regions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum City {
    Virginia,
    Dublin,
    Singapore,
}

impl City {
    pub(super) const ALL: [Self; 3] = [Self::Virginia, Self::Dublin, Self::Singapore];

    pub(super) fn peers(self) -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().filter(move |peer| *peer != self)
    }

    /// Returns a step that asks this city's region, and must succeed. Spaces separate the `arguments`.
    pub(super) fn runs(self, arguments: impl Into<String>) -> Step {
        Step { city: self, arguments: arguments.into(), input: None, expected: Expected::Success }
    }
}

impl fmt::Display for City {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, formatter)
    }
}

#[derive(Debug)]
pub(super) struct Step {
    pub(super) city: City,
    arguments: String,
    pub(super) input: Option<&'static str>,
    pub(super) expected: Expected,
}

impl Step {
    pub(super) fn expecting(self, expected: Expected) -> Self {
        Self { expected, ..self }
    }

    /// Gives the command `input` as its standard input.
    pub(super) fn with_input(self, input: &'static str) -> Self {
        Self { input: Some(input), ..self }
    }

    pub(super) fn arguments(&self) -> impl Iterator<Item = &str> {
        self.arguments.split_whitespace()
    }

    /// Returns the command as a reader types it into a shell, without its `--url`.
    pub(super) fn command_line(&self, program: &str) -> String {
        let pipe = self.input.map(|input| format!("echo {} | ", quoted(input))).unwrap_or_default();
        let arguments: Vec<_> = self.arguments().map(quoted).collect();
        format!("{pipe}{program} {}", arguments.join(" "))
    }
}

/// The right result of a step. In a pattern, `…` stands for any text.
#[derive(Clone, Copy, Debug)]
pub(super) enum Expected {
    /// The command succeeds.
    Success,
    /// The command succeeds, and its output fits this pattern.
    Output(&'static str),
    /// The output comes to fit this pattern, once the regions have noticed an earlier step.
    EventualOutput(&'static str),
    /// The command fails with this error code.
    Refusal(ErrorCode),
}

/// The exit status and the output of a command.
#[derive(Debug)]
pub(super) struct StepResult {
    pub(super) is_success: bool,
    /// Standard output, followed by standard error.
    pub(super) text: String,
}

impl StepResult {
    /// Returns the code with which a refused command ends the line of its error. Advice may follow that line.
    fn code(&self) -> Option<ErrorCode> {
        let error = self.text.lines().rfind(|line| line.starts_with("tombolo: "))?;
        let (_, code) = error.strip_suffix(')')?.rsplit_once('(')?;
        (!self.is_success).then(|| ErrorCode::named(code))
    }

    /// Returns true if the region could not serve the request for now, as can happen on a busy machine.
    fn is_temporary_failure(&self) -> bool {
        self.code().is_some_and(|code| matches!(code.status(), 503 | 504))
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Right,
    /// The result is wrong, but a later attempt may be right.
    NotYet,
    Wrong,
}

impl Expected {
    pub(super) fn judge(self, result: &StepResult) -> Verdict {
        let is_right = match self {
            Self::Success => result.is_success,
            Self::Output(pattern) | Self::EventualOutput(pattern) => {
                result.is_success && fits(result.text.trim_end(), pattern)
            }
            Self::Refusal(code) => result.code() == Some(code),
        };
        if is_right {
            Verdict::Right
        } else if result.is_temporary_failure() || matches!(self, Self::EventualOutput(_)) {
            Verdict::NotYet
        } else {
            Verdict::Wrong
        }
    }
}

impl fmt::Display for Expected {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Success => write!(formatter, "succeed"),
            Self::Output(pattern) | Self::EventualOutput(pattern) => {
                write!(formatter, "print {pattern}")
            }
            Self::Refusal(code) => write!(formatter, "fail with {}", code.name()),
        }
    }
}

fn fits(text: &str, pattern: &str) -> bool {
    let Some((start, rest_of_pattern)) = pattern.split_once('…') else { return text == pattern };
    let Some(rest) = text.strip_prefix(start) else { return false };
    let mut tails = rest.char_indices().map(|(at, _)| &rest[at..]).chain([""]);
    tails.any(|tail| fits(tail, rest_of_pattern))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn printed(text: &str) -> StepResult {
        StepResult { is_success: true, text: format!("{text}\n") }
    }

    fn refused(code: &str) -> StepResult {
        StepResult { is_success: false, text: format!("tombolo: It failed ({code})\n") }
    }

    #[test]
    fn a_wrong_answer_is_final_and_a_temporary_failure_is_not() {
        let two = Expected::Output("KEY… 2");
        assert_eq!(two.judge(&printed("KEY  VALUE\nk    2")), Verdict::Right);
        for wrong in ["KEY  VALUE\nk    12", "KEY  VALUE\nk    21", "k 2"] {
            assert_eq!(two.judge(&printed(wrong)), Verdict::Wrong, "{wrong}");
        }
        assert_eq!(two.judge(&refused("stale_replica")), Verdict::NotYet);
        assert_eq!(Expected::Success.judge(&refused("write_concern_unmet")), Verdict::NotYet);
        assert_eq!(Expected::Success.judge(&refused("no_such_table")), Verdict::Wrong);
        assert_eq!(Expected::EventualOutput("…open").judge(&printed("closed")), Verdict::NotYet);
    }

    #[test]
    fn a_command_that_must_be_refused_is_wrong_if_it_succeeds() {
        let refusal = Expected::Refusal(ErrorCode::HomeUnavailable);
        assert_eq!(refusal.judge(&refused("home_unavailable")), Verdict::Right);
        assert_eq!(refusal.judge(&refused("stale_replica")), Verdict::NotYet);
        assert_eq!(refusal.judge(&printed("(home_unavailable)")), Verdict::Wrong);
    }

    #[test]
    fn the_code_comes_from_the_line_of_the_error() {
        let text =
            "tombolo: A note (first)\ntombolo: It failed (home_unavailable)\nhelp: Retry (later)\n";
        let result = StepResult { is_success: false, text: text.to_owned() };
        assert_eq!(result.code(), Some(ErrorCode::HomeUnavailable));
    }

    #[test]
    fn a_command_line_quotes_what_a_shell_would_change() {
        let step = City::Dublin.runs(r#"patch t k {"add":[1]} --session @s"#).with_input("a b");
        assert_eq!(
            step.command_line("tombolo"),
            r#"echo 'a b' | tombolo patch t k '{"add":[1]}' --session @s"#
        );
    }
}
