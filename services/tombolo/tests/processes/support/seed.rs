//! Seeds make randomized tests reproducible.

/// The seed of one test: that of `TOMBOLO_SEED` in the environment, or the test's own.
///
/// A test that fails prints the command that repeats it.
#[derive(Debug)]
pub(crate) struct TestSeed {
    test: &'static str,
    seed: u64,
}

impl TestSeed {
    /// Returns the seed for `test`, which defaults to `own`.
    pub(crate) fn of(test: &'static str, default_seed: u64) -> Self {
        let seed = std::env::var("TOMBOLO_SEED").map_or(default_seed, |seed| seed.parse().unwrap());
        Self { test, seed }
    }

    pub(crate) fn get(&self) -> u64 {
        self.seed
    }

    /// The command that repeats the test with it.
    fn command(&self) -> String {
        let Self { test, seed } = self;
        format!("TOMBOLO_SEED={seed} cargo nextest run -p tombolo --test processes {test}")
    }
}

impl Drop for TestSeed {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let message = format!("\nseed {}: repeat it with {}\n", self.seed, self.command());
            // A failed write to standard error cannot be reported.
            std::io::Write::write_all(&mut std::io::stderr(), message.as_bytes()).ok();
        }
    }
}
