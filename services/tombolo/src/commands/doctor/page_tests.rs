//! The manual's table of the doctor's checks is generated from their declarations.

use tombolo_findings::Check;
use tombolo_generated::{assert_current, table};

#[test]
fn the_command_line_page_is_generated() {
    let rows = Check::ALL.iter().map(|check| {
        [
            format!("`{}`", check.name()),
            check.finds_in_running_cluster().to_owned(),
            check.finds_in_stopped_region().to_owned(),
        ]
    });
    let text = table(["check", "in a running cluster", "in a stopped region"], rows);
    assert_current("docs/reference/command-line.md", "services/findings/src/check.rs", &text);
}
