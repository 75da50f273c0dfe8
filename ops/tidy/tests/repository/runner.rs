//! Checks that `ops/check` gives the result of each step that runs in the background.

#![expect(clippy::unwrap_used, reason = "a failed unwrap fails the test, and says where")]

use std::process::Command;

/// `forget STEP` loses an ended step as bash does when a later command gets its process ID.
const STEPS: &str = r"
    set -euo pipefail
    source ../checks/runner
    step_good() { echo 'output of good'; }
    step_bad() { echo 'output of bad'; (exit 3); true; }
    step_killed() { kill -TERM 0; }
    step_endless() { sleep infinity; }
    forget() { wait; background[$1]=$$; }
";

/// Returns the exit code of `script`, and all that it has printed.
fn run(script: &str) -> (i32, String) {
    let output = Command::new("bash").args(["-c", &[STEPS, script].concat()]).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), text)
}

#[test]
fn a_step_keeps_its_result_when_another_process_has_its_id() {
    for (step, expected) in [("good", 0), ("bad", 3)] {
        let (code, text) = run(&format!("begin idle {step}; forget {step}; finish {step}"));
        assert_eq!(code, expected, "{text}");
        assert!(text.contains(&format!("output of {step}")), "{text}");
    }
}

#[test]
fn a_failed_step_stops_those_beside_it() {
    let (code, text) = run("run_side_by_side 2 endless good bad");
    assert_eq!(code, 3, "{text}");
    assert!(text.contains("output of good"), "{text}");
    assert!(text.contains("bad  FAILED"), "{text}");
}

#[test]
fn a_killed_step_fails_the_check_by_its_name() {
    let (code, text) = run("run_side_by_side 2 killed good");
    assert_eq!(code, 1, "{text}");
    assert!(text.contains("ops/check: the step killed was killed"), "{text}");
}
