//! This program runs a command beside a temporary server, whose URL is in `TOMBOLO_TEST_POSTGRES`.

use std::io;
use std::process::{Command, ExitCode};

use tombolo_harness::postgres::Server;

fn main() -> io::Result<ExitCode> {
    let mut arguments = std::env::args_os().skip(1);
    let Some(program) = arguments.next() else {
        return Err(io::Error::other("usage: with-postgres COMMAND [ARGUMENT...]"));
    };
    let server = Server::new()?;
    let status = Command::new(program)
        .args(arguments)
        .env("TOMBOLO_TEST_POSTGRES", server.url())
        .status()?;
    Ok(if status.success() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
