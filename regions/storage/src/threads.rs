//! Names threads, and keeps background threads from competing with requests.

use core::cell::Cell;
use std::ffi::CString;
use std::sync::mpsc::sync_channel;
use std::{io, thread};

use tombolo_datatypes::set_disposer;

const NICENESS: i32 = 10;

/// With this many large states waiting to be freed, each thread frees its own.
const UNFREED_STATES: usize = 256;

thread_local! {
    static MAY_BLOCK: Cell<bool> = const { Cell::new(false) };
}

/// Declares that this thread serves no clients and no peers, so that it may wait for the database.
pub fn allow_database_reads() {
    MAY_BLOCK.set(true);
}

/// True if this thread serves no clients and no peers.
pub(crate) fn may_block() -> bool {
    MAY_BLOCK.get()
}

/// Starts the thread that frees large states for the serving threads of this process.
pub fn start_freeing_thread() -> io::Result<()> {
    let (sender, values) = sync_channel(UNFREED_STATES);
    thread::Builder::new()
        .name("freeing".to_owned())
        .spawn(|| values.into_iter().for_each(drop))?;
    set_disposer(move |value| {
        // A thread that loads items frees them too, so that it cannot run ahead of the freeing.
        if !may_block() {
            drop(sender.try_send(value));
        }
    });
    Ok(())
}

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
    allow_database_reads();
    let thread = rustix::thread::gettid();
    if let Err(error) = rustix::process::setpriority_process(Some(thread), NICENESS) {
        tracing::warn!(%error, who, "cannot lower a background thread's priority; it competes with requests");
    }
}
