//! Draws one SVG with a row per configuration: bars for latency and a box for each failure.

use super::configuration::{ASYNC, REGIONS};
use super::failures::{FailureImpact, FailureScenario, OBSERVER};
use super::healthy::Measured;

pub(super) const FILE: &str = "strategies.svg";

const WIDTH: f64 = 1_080.0;
const MARGIN: f64 = 16.0;
const TOP: f64 = 92.0;
const ROW_HEIGHT: f64 = 54.0;
const BAR_WIDTH: f64 = 180.0;
const BOX_WIDTH: f64 = 130.0;
const WRITES_X: f64 = 220.0;
const READS_X: f64 = 445.0;
const FAILURES_X: f64 = 678.0;

/// A colour per region. They stay distinct for colour-blind readers.
const COLOURS: [&str; 3] = ["#0072b2", "#e69f00", "#009e73"];

const HEADING: &str = r##"font-size="13" font-weight="bold" fill="#1f2328""##;
const PLAIN: &str = r##"font-size="12" fill="#1f2328""##;
const SMALL: &str = r##"font-size="11" fill="#57606a""##;

/// SVG elements. Texts come from this crate alone, and none needs escaping.
#[derive(Debug, Default)]
struct Canvas(Vec<String>);

pub(super) fn draw(
    healthy: &[Measured],
    failures: &[(FailureScenario, Vec<FailureImpact>)],
) -> String {
    let mut canvas = Canvas::default();
    canvas.headings(failures);
    let reads = healthy
        .iter()
        .filter_map(|measured| measured.reads.last())
        .flat_map(|reads| &reads.latency_ms);
    let writes = healthy.iter().flat_map(|measured| &measured.write_ms);
    let longest_ms = reads.chain(writes).copied().fold(1.0, f64::max);
    let mut y = TOP;
    for (row, measured) in healthy.iter().enumerate() {
        canvas.rectangle((MARGIN, y), (WIDTH - 2.0 * MARGIN, 1.0), "#d8dee4");
        canvas.text((MARGIN, y + 24.0), PLAIN, &measured.configuration.to_string());
        canvas.bars((WRITES_X, y), &measured.write_ms, longest_ms);
        if let Some(reads) = measured.reads.last() {
            let is_fresh = measured.configuration.guarantees_freshness(reads.level);
            let freshness = if is_fresh { "never stale" } else { "may be stale" };
            canvas.text((MARGIN, y + 40.0), SMALL, &format!("{} read: {freshness}", reads.level));
            canvas.bars((READS_X, y), &reads.latency_ms, longest_ms);
        }
        for ((failure, outcomes), x) in failures.iter().zip(steps(FAILURES_X, BOX_WIDTH)) {
            canvas.outcome((x, y), *failure, &outcomes[row]);
        }
        y += ROW_HEIGHT;
    }
    let height = y + MARGIN;
    let elements = canvas.0.join("\n");
    format!(
        r#"<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}" font-family="sans-serif" role="img">
<title>Latency and failures by replication strategy</title>
<rect width="{WIDTH}" height="{height}" fill="white"/>
{elements}
</svg>
"#
    )
}

fn steps(first: f64, step: f64) -> impl Iterator<Item = f64> {
    core::iter::successors(Some(first), move |last| Some(last + step))
}

impl Canvas {
    fn headings(&mut self, failures: &[(FailureScenario, Vec<FailureImpact>)]) {
        self.text((WRITES_X, 28.0), HEADING, "Median latency, by the client's region");
        for ((region, colour), x) in REGIONS.into_iter().zip(COLOURS).zip(steps(WRITES_X, 120.0)) {
            self.rectangle((x, 39.0), (10.0, 10.0), colour);
            let role = if region == REGIONS[0] { " (home)" } else { "" };
            self.text((x + 15.0, 48.0), SMALL, &format!("{region}{role}"));
        }
        self.text((WRITES_X, TOP - 10.0), PLAIN, "Write, ms");
        self.text((READS_X, TOP - 10.0), PLAIN, "Strongest read, ms");
        self.text(
            (FAILURES_X, 28.0),
            HEADING,
            &format!("Writes in {} after a failure", REGIONS[OBSERVER]),
        );
        self.text(
            (FAILURES_X, 48.0),
            SMALL,
            "missing: acknowledged, but absent until the lost region returns",
        );
        for ((failure, _), x) in failures.iter().zip(steps(FAILURES_X, BOX_WIDTH)) {
            self.text((x, TOP - 10.0), PLAIN, failure.title());
        }
    }

    fn bars(&mut self, (x, y): (f64, f64), latency_ms: &[f64], longest_ms: f64) {
        for ((ms, colour), y) in latency_ms.iter().zip(COLOURS).zip(steps(y + 8.0, 14.0)) {
            let width = (BAR_WIDTH * ms / longest_ms).max(1.5);
            self.rectangle((x, y), (width, 11.0), colour);
            let decimals = usize::from(*ms < 10.0);
            self.text((x + width + 5.0, y + 10.0), SMALL, &format!("{ms:.decimals$}"));
        }
    }

    fn outcome(&mut self, (x, y): (f64, f64), failure: FailureScenario, outcome: &FailureImpact) {
        let is_manual = failure == FailureScenario::Home && outcome.configuration == ASYNC;
        let (writes, colour) = match &outcome.writes[OBSERVER] {
            Err(_) => ("fail".to_owned(), "#ffdcd7"),
            Ok(_) if is_manual => ("need an operator".to_owned(), "#fff1c2"),
            Ok(after) if after.as_secs() > 0 => {
                (format!("go on after {:.1} s", after.as_secs_f64()), "#fff1c2")
            }
            Ok(_) => ("go on".to_owned(), "#d9f2df"),
        };
        self.rectangle((x, y + 6.0), (BOX_WIDTH - 4.0, ROW_HEIGHT - 11.0), colour);
        self.text((x + 8.0, y + 24.0), PLAIN, &writes);
        let has_victim_written = failure == FailureScenario::Home
            || (failure == FailureScenario::Follower && !outcome.configuration.has_home());
        match outcome.missing {
            0 if has_victim_written && outcome.configuration.copies() == 1 => {
                self.text((x + 8.0, y + 40.0), SMALL, "0 missing, by luck");
            }
            0 => self.text((x + 8.0, y + 40.0), SMALL, "none missing"),
            missing => self.text((x + 8.0, y + 40.0), HEADING, &format!("{missing} missing")),
        }
    }

    fn rectangle(&mut self, (x, y): (f64, f64), (width, height): (f64, f64), colour: &str) {
        self.0.push(format!(
            r#"<rect x="{x}" y="{y}" width="{width:.1}" height="{height}" fill="{colour}"/>"#
        ));
    }

    fn text(&mut self, (x, y): (f64, f64), style: &str, text: &str) {
        self.0.push(format!(r#"<text x="{x:.1}" y="{y}" {style}>{text}</text>"#));
    }
}
