//! A headless Chromium under `chromedriver`, with a blocking interface.

use std::net::{SocketAddr, TcpStream};
use std::process::Command;
use std::sync::Arc;

use bytes::Bytes;
use http::{Request, Response};
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;
use thirtyfour::error::{WebDriverError, WebDriverResult};
use thirtyfour::session::http::{self as webdriver, Body};
use thirtyfour::{Capabilities, WebDriver};
use tokio::runtime::{Builder, Runtime};
use tombolo_harness::{HttpClient, Process, ProcessSession, Tether, free_address, until};

use crate::PATIENCE;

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

/// Runs a program. On SIGTERM it kills its whole process group, because Chromium would outlive the driver.
const SUPERVISOR: &str = r#"trap 'kill -KILL 0' TERM EXIT; "$@" & wait"#;

/// One session. Dropping it ends the browser and then the driver.
pub(crate) struct ChromeDriver {
    session: WebDriver,
    runtime: Runtime,
    supervisor: Process,
    _folder: TempDir,
}

impl ChromeDriver {
    pub(crate) fn start() -> Self {
        let found = Command::new("chromedriver").arg("--version").output();
        assert!(found.is_ok(), "no chromedriver on PATH: install chromium and chromium-driver");
        let address = free_address();
        let folder = tempfile::tempdir().unwrap();
        let tether = Tether { signal: Signal::TERM, user: None, session: ProcessSession::Own };
        let mut command = tether.command("sh");
        command.args(["-c", SUPERVISOR, "sh", "chromedriver"]);
        command.arg(format!("--port={}", address.port()));
        for name in ["TMPDIR", "XDG_CONFIG_HOME", "XDG_CACHE_HOME"] {
            command.env(name, folder.path());
        }
        let mut supervisor = Process::start_logged(&mut command, &folder.path().join("log"));
        supervisor.set_stop_signal(tether.signal);
        until(PATIENCE, "chromedriver listens", || {
            TcpStream::connect(address).map_err(|_| supervisor.log())
        });
        let runtime = Builder::new_current_thread().enable_time().build().unwrap();
        let session = WebDriver::builder(format!("http://{address}"), capabilities());
        let session = runtime.block_on(session.client(DriverClient(address)).connect()).unwrap();
        Self { session, runtime, supervisor, _folder: folder }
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

impl Drop for ChromeDriver {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.supervisor.log());
        }
    }
}

/// Carries a session's commands to the driver at this address.
struct DriverClient(SocketAddr);

#[async_trait::async_trait]
impl webdriver::HttpClient for DriverClient {
    async fn send(&self, request: Request<Body<'_>>) -> WebDriverResult<Response<Bytes>> {
        let body = match *request.body() {
            Body::Empty => None,
            Body::Json(json) => Some(json),
        };
        let mut client = HttpClient::new(self.0);
        client.answer_timeout = 3 * PATIENCE;
        let reply = client.call(request.method().as_str(), request.uri().path(), body);
        let reply = reply.map_err(|error| WebDriverError::HttpError(error.to_string()))?;
        Ok(Response::builder().status(reply.status).body(reply.bytes.into()).unwrap())
    }

    async fn new(&self) -> Arc<dyn webdriver::HttpClient> {
        Arc::new(Self(self.0))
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
