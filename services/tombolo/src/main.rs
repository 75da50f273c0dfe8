//! The tombolo binary. Its code is in a library, which can compile before its dependencies have finished.

use std::process::ExitCode;

fn main() -> ExitCode {
    tombolo::run()
}
