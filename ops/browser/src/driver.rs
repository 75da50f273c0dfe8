//! A headless Chromium under `chromedriver`, with a blocking interface.

use std::net::{Ipv4Addr, TcpStream};
use std::process::Command;

use serde_json::{Value, json};
use thirtyfour::error::WebDriverResult;
use thirtyfour::{Capabilities, WebDriver};
use tokio::runtime::{Builder, Runtime};

use crate::http::Client;
use crate::process::{ProcessGroup, free_ports};
use crate::wait::eventually;

const FLAGS: [&str; 12] = [
    "--headless",
    "--disable-gpu",
    "--disable-quic",
    "--disable-sync",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-dev-shm-usage",
    "--hide-scrollbars",
    "--no-first-run",
    "--no-proxy-server",
    // These features start renderers that no test needs.
    "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,SpareRendererForSitePerProcess",
    // A request to another host is logged, and never leaves the machine.
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
];

/// One session. Dropping it ends the browser and then the driver.
pub(crate) struct Driver {
    session: WebDriver,
    runtime: Runtime,
    _processes: ProcessGroup,
}

impl Driver {
    pub(crate) fn start() -> Self {
        let found = Command::new("chromedriver").arg("--version").output();
        assert!(found.is_ok(), "no chromedriver on PATH: install chromium and chromium-driver");
        let port = free_ports();
        let processes = ProcessGroup::start("chromedriver", |command, folder| {
            command.arg(format!("--port={port}"));
            command
                .envs(["TMPDIR", "XDG_CONFIG_HOME", "XDG_CACHE_HOME"].map(|name| (name, folder)));
        });
        eventually("chromedriver listens", || {
            TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_ok()
        });
        let runtime = Builder::new_current_thread().enable_time().build().unwrap();
        let session = WebDriver::builder(format!("http://127.0.0.1:{port}"), capabilities());
        let session = runtime.block_on(session.client(Client::default()).connect()).unwrap();
        Self { session, runtime, _processes: processes }
    }

    /// Runs a command to its end. An error is cut to its first lines, before the driver's stack.
    pub(crate) fn call<T>(
        &self,
        command: impl AsyncFnOnce(&WebDriver) -> WebDriverResult<T>,
    ) -> Result<T, String> {
        let result = self.runtime.block_on(command(&self.session));
        result.map_err(|error| error.to_string().lines().take(6).collect())
    }

    /// Sends a command of Chromium's own protocol.
    pub(crate) fn devtools(&self, name: &str, parameters: &Value) {
        self.call(async |session| session.cdp().send_raw(name, parameters).await).unwrap();
    }
}

fn capabilities() -> Capabilities {
    let mut flags = FLAGS.to_vec();
    if rustix::process::geteuid().is_root() {
        // Chromium refuses to start its sandbox as root.
        flags.push("--no-sandbox");
    }
    let capabilities = json!({
        "goog:chromeOptions": {"args": flags, "perfLoggingPrefs": {"enablePage": false}},
        "goog:loggingPrefs": {"browser": "SEVERE", "performance": "INFO"},
    });
    serde_json::from_value(capabilities).unwrap()
}
