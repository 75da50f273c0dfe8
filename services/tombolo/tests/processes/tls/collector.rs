//! Traces reach a collector over https, but only one whose authority the region trusts.

use std::io::{self, BufReader};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::thread;

use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use prost::Message as _;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};

use super::{CLUSTER, Issuer};
use crate::support::{LocalCluster, WAIT_TIMEOUT, eventually, provider, read_message};

/// Reads one message, and returns its number of spans.
fn receive(config: &Arc<ServerConfig>, stream: TcpStream) -> io::Result<usize> {
    let tls = ServerConnection::new(Arc::clone(config)).unwrap();
    let mut reader = BufReader::new(StreamOwned::new(tls, stream));
    let (head, body) = read_message(&mut reader)?;
    assert!(head.starts_with("POST /v1/traces "), "{head}");
    let sent = ExportTraceServiceRequest::decode(&*body).unwrap();
    Ok(sent.resource_spans[0].scope_spans[0].spans.len())
}

/// Returns what a collector of `issuer` first gets from a region that trusts `trusted`, and its cluster.
fn first_export(issuer: &Issuer, trusted: &Issuer) -> (io::Result<usize>, LocalCluster) {
    let own = issuer.issue("collector");
    let chain = vec![CertificateDer::from_pem_file(own.certificate).unwrap()];
    let config = ServerConfig::builder_with_provider(provider());
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let config = config.with_single_cert(chain, PrivateKeyDer::from_pem_file(own.key).unwrap());
    let config = Arc::new(config.unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("https://{}", listener.local_addr().unwrap());
    let (sender, received) = channel();
    thread::spawn(move || sender.send(receive(&config, listener.accept().unwrap().0)));

    let mut cluster = LocalCluster::unstarted_alone(&|settings| {
        settings.telemetry.otlp_endpoint = url.parse().unwrap();
        settings.telemetry.otlp_ca_file = Some(trusted.ca());
    });
    let a = cluster.at_mut("a");
    a.spawn_with(&[("OTEL_TRACES_SAMPLER", "always_on")]);
    a.wait_ready();
    a.define("notes", "register");
    a.put("notes", "k", 1);
    (received.recv_timeout(WAIT_TIMEOUT).unwrap(), cluster)
}

#[test]
fn traces_reach_only_a_trusted_collector() {
    let issuer = Issuer::new(CLUSTER);
    let other = Issuer::new(CLUSTER);
    assert!(first_export(&issuer, &issuer).0.unwrap() > 0);
    let (received, cluster) = first_export(&other, &issuer);
    assert!(received.is_err());
    let says_why = |line: &str| line.contains("cannot export") && line.contains("certificate");
    eventually("the region says why", || cluster.at("a").log().lines().any(says_why));
}
