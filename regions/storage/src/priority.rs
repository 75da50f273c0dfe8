//! Background threads run at a lower priority than requests.

const NICENESS: i32 = 10;

/// Lowers this thread's priority. On failure, logs a warning that names the thread as `who`.
pub fn lower_thread_priority(who: &str) {
    crate::allow_database_reads();
    let thread = rustix::thread::gettid();
    if let Err(error) = rustix::process::setpriority_process(Some(thread), NICENESS) {
        tracing::warn!(%error, who, "cannot lower a background thread's priority; it competes with requests");
    }
}
