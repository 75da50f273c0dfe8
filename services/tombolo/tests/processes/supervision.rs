//! systemd and container engines learn whether a region is ready.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::{fs, thread};

use rustix::process::Signal;

use crate::support::{
    CliRun, Process, WAIT_TIMEOUT, base_port, eventually, serve_command, tombolo,
};

/// Writes the folders of the region `a` and the witness `w`, with TLS and tokens.
fn init(dir: &Path) -> [PathBuf; 2] {
    let base = base_port(2);
    let [a, w] =
        [("a", 3), ("w", 13)].map(|(name, port)| format!("{name}=127.0.0.1:{}", base + port));
    CliRun::standalone(&["init", &a, "--witness", &w, "--dir", dir.to_str().unwrap()]).expect(0);
    ["a", "w"].map(|name| dir.join(name).join("tombolo.toml"))
}

fn serve(config: &Path) -> Process {
    let mut command = serve_command(tombolo(), config);
    command.env("NOTIFY_SOCKET", config.with_file_name("notify"));
    Process::start(&mut command, &config.with_file_name("log"))
}

fn health(config: &Path, timeout_ms: &str) -> CliRun {
    CliRun::standalone(&[
        "health",
        "--config",
        config.to_str().unwrap(),
        "--timeout-ms",
        timeout_ms,
    ])
}

#[test]
fn a_region_and_a_witness_notify_systemd_of_their_start_and_stop() {
    let folder = tempfile::tempdir().unwrap();
    for config in init(folder.path()) {
        let socket = UnixDatagram::bind(config.with_file_name("notify")).unwrap();
        socket.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
        let next = || {
            let mut bytes = [0; 512];
            let length = socket.recv(&mut bytes).unwrap();
            String::from_utf8_lossy(&bytes[..length]).into_owned()
        };
        let mut process = serve(&config);
        assert_eq!(next(), "STATUS=opening the data directory\n");
        assert_eq!(next(), format!("READY=1\nSTATUS={}\n", process.line()));
        process.signal(Signal::TERM);
        assert_eq!(next(), "STOPPING=1\nSTATUS=stopping\n");
        assert!(process.wait_exit().success());
    }
}

#[test]
fn a_founder_notifies_systemd_alone_and_is_healthy_once_all_have_started() {
    let folder = tempfile::tempdir().unwrap();
    let base = base_port(2);
    let line = format!("init a=127.0.0.1:{} b=127.0.0.1:{} --dir", base + 3, base + 13);
    CliRun::standalone(&line.split(' ').chain(folder.path().to_str()).collect::<Vec<_>>())
        .expect(0);
    let [a, b] = ["a", "b"].map(|name| folder.path().join(name).join("tombolo.toml"));
    let socket = UnixDatagram::bind(a.with_file_name("notify")).unwrap();
    socket.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();

    let _first = serve(&a);
    eventually("systemd hears of the start", || {
        let mut bytes = [0; 512];
        let length = socket.recv(&mut bytes).unwrap();
        bytes[..length].starts_with(b"READY=1\n")
    });
    eventually("the check names the cause", || {
        health(&a, "30000").expect(1).errors.contains("began empty")
    });

    let _second = serve(&b);
    for config in [&a, &b] {
        eventually("it is ready", || health(config, "30000").code == 0);
    }
}

#[test]
fn the_health_check_needs_neither_a_token_nor_an_authority() {
    let folder = tempfile::tempdir().unwrap();
    let configs = init(folder.path());
    let processes = configs.each_ref().map(|config| serve(config));
    for config in &configs {
        eventually("it is ready", || health(config, "30000").code == 0);
    }
    eventually("it warns of the missing socket", || processes[0].log().contains("cannot notify"));
    drop(processes);
    let stopped = health(&configs[0], "30000").expect(1);
    assert!(stopped.errors.contains("a is not ready at https://127.0.0.1:"), "{stopped:?}");
}

#[test]
fn the_health_check_fails_on_a_refusal_and_on_silence() {
    let folder = tempfile::tempdir().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let config = folder.path().join("a.toml");
    let address = listener.local_addr().unwrap();
    let settings = format!("region = {{ name = 'a', data_dir = 'a' }}\nlisten.admin = '{address}'");
    fs::write(&config, settings).unwrap();
    let server = thread::spawn(move || {
        let mut stream = listener.accept().unwrap().0;
        BufReader::new(&stream).lines().map(Result::unwrap).find(String::is_empty).unwrap();
        stream.write_all(b"HTTP/1.1 503 Service Unavailable\r\ncontent-length: 0\r\n\r\n").unwrap();
        listener
    });
    let refused = health(&config, "30000").expect(1);
    assert!(refused.errors.split_once("/readyz").unwrap().1.contains("503"), "{refused:?}");
    let _silent = server.join().unwrap();
    let unanswered = health(&config, "100").expect(1);
    assert!(unanswered.errors.contains("timeout"), "{unanswered:?}");
}
