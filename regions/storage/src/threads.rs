//! Names threads, and keeps background threads from competing with requests.

use std::ffi::CString;
use std::io;

const NICENESS: i32 = 10;

/// Names this thread for profilers and `top`. The kernel keeps 15 bytes.
pub fn name_thread(name: &str) {
    let named = CString::new(name)
        .map_err(io::Error::from)
        .and_then(|name| Ok(rustix::thread::set_name(&name)?));
    if let Err(error) = named {
        tracing::warn!(%error, name, "cannot name a thread");
    }
}

/// Lowers this thread's priority. On failure, logs a warning that names the thread as `who`.
pub fn lower_thread_priority(who: &str) {
    crate::allow_database_reads();
    let thread = rustix::thread::gettid();
    if let Err(error) = rustix::process::setpriority_process(Some(thread), NICENESS) {
        tracing::warn!(%error, who, "cannot lower a background thread's priority; it competes with requests");
    }
}
