//! This crate runs the Lua 5.1 scripts of Redis clients, within limits.
//!
//! Each thread keeps one VM, and no script can leave anything in it for the next. A hook meters instructions. Library
//! functions whose work memory does not bound are written in Lua, so the same hook meters them, or count their own steps.

mod convert;
mod meter;
mod native;
mod vm;

pub use meter::{LuaLimits, Stop};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use tombolo_resp::{Bytes, Reply};
use vm::{Compiled, Vm};

/// Runs a script. Compile and runtime errors are `Ok(Reply::Error(..))`, in Redis's words.
///
/// `call` executes one command. `lack` gets the name of a library or a function that only Redis has, and returns the
/// error message. If either returns `None`, the script ends with [`Stop::Host`].
pub fn run(
    source: &Bytes,
    keys: &[Bytes],
    arguments: &[Bytes],
    limits: LuaLimits,
    call: &mut dyn FnMut(Vec<Bytes>) -> Option<Reply>,
    lack: &dyn Fn(&str) -> Option<String>,
) -> Result<Reply, Stop> {
    Vm::with(limits, &mut |vm| match vm.compile(source)? {
        Compiled::Script(script) => vm.run(script, source, keys, arguments, call, lack),
        Compiled::Error(line) => Ok(Reply::error(line)),
    })
}

/// Compiles a script without running it. The error is the reply line.
pub fn check(source: &Bytes, limits: LuaLimits) -> Result<(), String> {
    let compile = &mut |vm: &mut Vm| match vm.compile(source)? {
        Compiled::Script(_) => Ok(Reply::OK),
        Compiled::Error(line) => Ok(Reply::error(line)),
    };
    let limit = match Vm::with(limits, compile) {
        Ok(Reply::Error(line)) => return Err(line.into_owned()),
        Ok(_) => return Ok(()),
        Err(Stop::Steps) => "step",
        Err(Stop::Memory) => "memory",
        Err(Stop::Time | Stop::Host) => "time",
    };
    Err(format!("ERR Error compiling script (new function): {limit} limit exceeded"))
}

/// Returns the SHA-1 digest as 40 lowercase digits.
pub fn sha1_hex(bytes: &[u8]) -> String {
    let digest = digest(&SHA1_FOR_LEGACY_USE_ONLY, bytes);
    let digits = digest.as_ref().iter().flat_map(|byte| [byte >> 4, byte & 0x0f]);
    digits.filter_map(|digit| char::from_digit(digit.into(), 16)).collect()
}
