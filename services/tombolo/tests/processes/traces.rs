//! Follows one write through three processes by the spans that a collector receives.

use std::io::{BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, channel};
use std::thread;

use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::KeyValue;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::trace::v1::Span;
use prost::Message as _;

use crate::strategies::isolate;
use crate::support::{
    Distance, LocalCluster, NAMES, RegionClient, WAIT_TIMEOUT, eventually, item, led_by,
    read_message, until,
};

const TRACE: u128 = 0x0af7_6519_16cd_43dd_8448_eb21_1c80_319c;
const CLIENT_SPAN: u64 = 0xb7ad_6b71_6920_3331;
pub(crate) const PUT: &str = "PUT /v1/tables/{table}/items/{key}";

/// A span, with the HTTP head and the resource of its message.
#[derive(Clone, Debug)]
struct ReceivedSpan {
    head: String,
    resource: Vec<KeyValue>,
    span: Span,
}

pub(crate) struct MockCollector {
    pub(crate) url: String,
    incoming: Receiver<Vec<ReceivedSpan>>,
    received: Vec<ReceivedSpan>,
}

impl MockCollector {
    pub(crate) fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let (sender, incoming) = channel();
        thread::spawn(move || {
            let mut messages = listener.incoming().filter_map(|stream| receive(&stream.unwrap()));
            messages.try_for_each(|spans| sender.send(spans))
        });
        Self { url, incoming, received: Vec::new() }
    }

    /// Waits for the only span of `region` with this name that `is_wanted`.
    pub(crate) fn find(
        &mut self,
        region: &str,
        name: &str,
        is_wanted: impl Fn(&Span) -> bool,
    ) -> Span {
        until(WAIT_TIMEOUT, &format!("{region} sends one {name}"), || {
            self.received.extend(self.incoming.try_iter().flatten());
            let found = self.received.iter().filter(|ReceivedSpan { resource, span, .. }| {
                text(resource, "service.instance.id") == region
                    && span.name == name
                    && is_wanted(span)
            });
            match found.collect::<Vec<_>>()[..] {
                [only] => Ok(only.span.clone()),
                _ => Err(format!("{:?}", self.received)),
            }
        })
    }

    /// Follows the write below `parent` through its steps in `author` to both other regions.
    fn follow(&mut self, author: &str, parent: &[u8]) {
        let write = self.find(author, PUT, |span| is_below(span, parent)).span_id;
        for step in ["parse", "mailbox", "decide", "journal", "reply"] {
            self.find(author, step, |span| is_below(span, &write));
        }
        for peer in NAMES.into_iter().filter(|peer| *peer != author) {
            let ship = self.find(author, "ship", |span| {
                is_below(span, &write) && text(&span.attributes, "tombolo.peer") == peer
            });
            let apply =
                self.find(peer, "apply", |span| span.links.iter().any(|it| it.span_id == write));
            assert_eq!(apply.links[0].trace_id, TRACE.to_be_bytes());
            assert_ne!(apply.trace_id, TRACE.to_be_bytes());
            let change = |span: &Span| text(&span.attributes, "tombolo.change");
            assert_eq!(change(&ship), change(&apply));
        }
    }
}

/// Reads and answers one message. Returns `None` if its region is killed meanwhile.
fn receive(mut stream: &TcpStream) -> Option<Vec<ReceivedSpan>> {
    let (head, body) = read_message(&mut BufReader::new(stream)).ok()?;
    stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n").ok()?;
    let sent = ExportTraceServiceRequest::decode(&*body).unwrap().resource_spans.remove(0);
    let resource = sent.resource.unwrap().attributes;
    let spans = sent.scope_spans.into_iter().flat_map(|scope| scope.spans);
    Some(
        spans
            .map(|span| ReceivedSpan { head: head.clone(), resource: resource.clone(), span })
            .collect(),
    )
}

pub(crate) fn text(attributes: &[KeyValue], key: &str) -> String {
    let attribute = attributes.iter().find(|attribute| attribute.key == key);
    match attribute.and_then(|attribute| attribute.value.clone()?.value) {
        Some(Value::StringValue(text)) => text,
        other => panic!("{key} is {other:?}"),
    }
}

fn is_below(span: &Span, parent: &[u8]) -> bool {
    span.trace_id == TRACE.to_be_bytes() && span.parent_span_id == parent
}

pub(crate) fn put_traced(region: &RegionClient) {
    let parent = format!("00-{TRACE:032x}-{CLIENT_SPAN:016x}-01");
    let headers = [("traceparent", &*parent), ("tracestate", "a=1"), ("tracestate", "b=2")];
    let reply = region.client().send("PUT", &item("t", "k"), &headers, b"1");
    reply.unwrap().expect(201);
}

fn cluster(collector: &MockCollector) -> LocalCluster {
    LocalCluster::start_with(Distance::None, &|settings| {
        settings.telemetry.otlp_endpoint = collector.url.parse().unwrap();
    })
}

fn wait_for_leader(cluster: &mut LocalCluster) {
    for name in NAMES {
        cluster.at_mut(name).wait_ready();
    }
    cluster.wait_connected();
    let a = cluster.at("a");
    eventually("there is a leader", || a.metric("tombolo_agreement_has_leader") > 0.0);
}

#[test]
fn a_write_is_traced_to_both_other_regions_once_its_links_resume() {
    let mut collector = MockCollector::start();
    let cluster = cluster(&collector);
    let a = cluster.at("a");
    a.define("t", "register");
    isolate(&cluster, "a");
    put_traced(a);
    collector.find("a", PUT, |_| true);
    assert!(collector.received.iter().all(|received| received.span.name != "ship"));
    a.control_link("b", "resume");
    a.control_link("c", "resume");
    collector.follow("a", &CLIENT_SPAN.to_be_bytes());
}

#[test]
fn a_forwarded_write_continues_its_trace_at_the_home_if_the_asked_region_samples_it() {
    let mut collector = MockCollector::start();
    let mut cluster = LocalCluster::unstarted(Distance::None, &|settings| {
        settings.telemetry.otlp_endpoint = collector.url.parse().unwrap();
    });
    // Region a samples only what its client has sampled. The homes b and c would decide the opposite.
    for (name, sampler) in
        [("a", "parentbased_always_off"), ("b", "always_off"), ("c", "always_on")]
    {
        cluster.at_mut(name).spawn_with(&[("OTEL_TRACES_SAMPLER", sampler)]);
    }
    wait_for_leader(&mut cluster);
    let a = cluster.at("a");
    for (table, home) in [("t", "b"), ("u", "c")] {
        a.define_with(table, "register", &led_by(home, "async"));
    }
    a.put("u", "unsampled", 1);
    put_traced(a);
    let request = collector.find("a", PUT, |span| is_below(span, &CLIENT_SPAN.to_be_bytes()));
    collector.follow("b", &request.span_id);

    // Region c has sent its `apply`, so it would have sent an earlier request too.
    let requests = collector.received.iter().filter(|received| received.span.name == PUT);
    let states: Vec<_> = requests.map(|received| &received.span.trace_state).collect();
    assert_eq!(states, ["a=1,b=2"; 2]);
}

#[test]
fn standard_variables_set_collector_headers_resource_and_sampler() {
    let mut collector = MockCollector::start();
    let mut cluster = LocalCluster::unstarted(Distance::None, &|_| {});
    for name in NAMES {
        cluster.at_mut(name).spawn_with(&[
            ("OTEL_EXPORTER_OTLP_ENDPOINT", &collector.url),
            ("OTEL_EXPORTER_OTLP_HEADERS", "x-tenant=night%20shift"),
            ("OTEL_SERVICE_NAME", "store"),
            ("OTEL_SERVICENAME", "mistyped"),
            ("OTEL_RESOURCE_ATTRIBUTES", "stage=test"),
            ("OTEL_TRACES_SAMPLER", "parentbased_always_off"),
        ]);
    }
    wait_for_leader(&mut cluster);
    let a = cluster.at("a");
    assert!(a.log().contains("OTEL_SERVICENAME") && !a.log().contains("OTEL_SERVICE_NAME"));
    a.define("t", "register");
    a.put("t", "unsampled", 1);
    put_traced(a);
    collector.follow("a", &CLIENT_SPAN.to_be_bytes());

    assert_eq!(collector.received.len(), 10, "only the sampled write: {:?}", collector.received);
    for ReceivedSpan { head, resource, .. } in &collector.received {
        assert!(head.starts_with("POST /v1/traces "), "{head}");
        assert!(head.contains("x-tenant: night shift\r\n"), "{head}");
        assert_eq!([text(resource, "service.name"), text(resource, "stage")], ["store", "test"]);
    }
}
