//! A step of the tour is one command, the region that it asks, and the result that it must have.

use core::fmt;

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
    /// The command fails with one of these error codes.
    Refusal(&'static [&'static str]),
}

/// How a command has ended.
#[derive(Debug)]
pub(super) struct StepResult {
    pub(super) is_success: bool,
    /// Standard output, followed by standard error.
    pub(super) text: String,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Right,
    /// The result is wrong, but a later attempt may be right.
    NotYet,
    Wrong,
}

impl Expected {
    /// A region may refuse a request for a moment, as on a busy machine. But it must never give a wrong answer.
    pub(super) fn judge(self, result: &StepResult) -> Verdict {
        let text = result.text.trim_end();
        let is_right = match self {
            Self::Success => result.is_success,
            Self::Output(pattern) | Self::EventualOutput(pattern) => {
                result.is_success && fits(text, pattern)
            }
            Self::Refusal(codes) => {
                !result.is_success && codes.iter().any(|code| text.ends_with(&format!("({code})")))
            }
        };
        if is_right {
            Verdict::Right
        } else if !result.is_success || matches!(self, Self::EventualOutput(_)) {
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
            Self::Refusal(codes) => write!(formatter, "fail with {}", codes.join(" or ")),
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
    fn a_wrong_answer_is_final_and_a_refusal_is_not() {
        let two = Expected::Output("KEY… 2");
        assert_eq!(two.judge(&printed("KEY  VALUE\nk    2")), Verdict::Right);
        for wrong in ["KEY  VALUE\nk    12", "KEY  VALUE\nk    21", "k 2"] {
            assert_eq!(two.judge(&printed(wrong)), Verdict::Wrong, "{wrong}");
        }
        assert_eq!(two.judge(&refused("stale_replica")), Verdict::NotYet);
        assert_eq!(Expected::Success.judge(&refused("overloaded")), Verdict::NotYet);
        assert_eq!(Expected::EventualOutput("…open").judge(&printed("closed")), Verdict::NotYet);
    }

    #[test]
    fn a_command_that_must_be_refused_is_wrong_if_it_succeeds() {
        let refusal = Expected::Refusal(&["home_unavailable"]);
        assert_eq!(refusal.judge(&refused("home_unavailable")), Verdict::Right);
        assert_eq!(refusal.judge(&refused("no_such_table")), Verdict::NotYet);
        assert_eq!(refusal.judge(&printed("(home_unavailable)")), Verdict::Wrong);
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
