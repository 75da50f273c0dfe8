//! The tombolo binary. Its code is in a library, which can compile before its dependencies have finished.

use std::process::ExitCode;

/// Serving threads allocate values and writing threads free them. This allocator handles that well.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    tombolo::run()
}
