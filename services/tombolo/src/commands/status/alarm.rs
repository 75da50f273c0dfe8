//! Writes the short form of an alarm: the cause, its advice, and each table with its remedy.

use std::io::{self, Write};

use tombolo_findings::{AlarmSummary, Finding, Remedy, TableLine};

use crate::cli::ClientArgs;
use crate::output::plain;

/// The lines below a table begin in the column of its name.
const INDENT: &str = "          ";

/// Writes alarms whose commands run as they stand in the user's shell.
pub(super) struct AlarmWriter<'a> {
    options: &'a ClientArgs,
    /// The URL of the admin listener that was asked.
    admin: &'a str,
}

impl<'a> AlarmWriter<'a> {
    pub(super) fn new(options: &'a ClientArgs, admin: &'a str) -> Self {
        Self { options, admin }
    }

    pub(super) fn write(&self, alarm: &Finding, out: &mut impl Write) -> io::Result<()> {
        let AlarmSummary { remedies, tables, steps, notes } = AlarmSummary::new(alarm);
        writeln!(out, "{}.", plain(&alarm.title))?;
        // Without tables to show, the facts say how bad it is.
        if tables.is_empty() {
            writeln!(out, "Problem: {}.", plain(&alarm.problem))?;
        }
        self.write_advice(alarm, &remedies, out)?;
        for step in &steps {
            writeln!(out, "\n{}.", plain(&step.finding.title))?;
            self.write_advice(step.finding, &step.remedies, out)?;
        }
        if !tables.is_empty() {
            writeln!(out)?;
        }
        for line in &tables {
            self.write_tables(line, out)?;
        }
        if !notes.is_empty() {
            writeln!(out, "Same cause: {}.", plain(&notes.join(". ")))?;
        }
        Ok(())
    }

    fn write_advice(
        &self,
        finding: &Finding,
        remedies: &[&Remedy],
        out: &mut impl Write,
    ) -> io::Result<()> {
        writeln!(out, "{}", plain(&finding.advice))?;
        self.write_commands("", remedies, out)
    }

    fn write_tables(&self, line: &TableLine<'_>, out: &mut impl Write) -> io::Result<()> {
        let TableLine { level, tables, text, remedies } = line;
        let separator = if text.is_empty() { "" } else { ": " };
        let level = level.label();
        let width = INDENT.len();
        writeln!(out, "{level:width$}{}{separator}{}", plain(tables), plain(text))?;
        match &remedies[..] {
            [] => {}
            [only] => {
                writeln!(out, "{INDENT}If that lasts, {}:", plain(&in_sentence(&only.label)))?;
            }
            _ => writeln!(out, "{INDENT}If that lasts, run:")?,
        }
        self.write_commands(INDENT, remedies, out)
    }

    /// Writes a cost once, below the commands that share it.
    fn write_commands(
        &self,
        indent: &str,
        remedies: &[&Remedy],
        out: &mut impl Write,
    ) -> io::Result<()> {
        for alike in remedies.chunk_by(|one, other| one.cost == other.cost) {
            for remedy in alike {
                let command = self.options.complete(remedy.command.clone(), self.admin);
                writeln!(out, "{indent}  {command}")?;
            }
            writeln!(out, "{indent}Cost: {}", plain(&alike[0].cost))?;
        }
        Ok(())
    }
}

/// Returns a label with its first letter in lower case.
fn in_sentence(label: &str) -> String {
    let mut letters = label.chars();
    letters.next().into_iter().flat_map(char::to_lowercase).chain(letters).collect()
}
