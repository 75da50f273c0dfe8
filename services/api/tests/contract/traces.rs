//! These tests check the traces that a collector receives.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTracePartialSuccess, ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::trace::v1::Span;
use prost::Message as _;
use tombolo_settings::{MemberSettings, OtlpEndpoint};

use crate::space::{self, Place};
use crate::support::{Running, absent, call};

const JSON: &str = "Content-Type: application/json\r\n";
const PROTOBUF: &str = "application/x-protobuf";
const TRACE: &str = "0af7651916cd43dd8448eb211c80319c";

/// A collector that takes one connection at a time.
struct Collector(TcpListener);

impl Collector {
    fn listen() -> Self {
        Self(TcpListener::bind("127.0.0.1:0").unwrap())
    }

    async fn region(&self, queue_traces_max: usize) -> Running {
        Running::start_with(|settings| {
            settings.telemetry.otlp_endpoint = self.endpoint();
            settings.telemetry.otlp_queue_traces_max = queue_traces_max;
        })
        .await
    }

    fn endpoint(&self) -> OtlpEndpoint {
        format!("http://{}", self.0.local_addr().unwrap()).parse().unwrap()
    }

    /// Accepts the next connection and waits for its first byte.
    async fn accept(&self) -> TcpStream {
        let listener = self.0.try_clone().unwrap();
        let accepted = actix_rt::task::spawn_blocking(move || {
            let (stream, _) = listener.accept().unwrap();
            stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
            stream.peek(&mut [0]).unwrap();
            stream
        });
        accepted.await.unwrap()
    }
}

/// Reads and accepts the spans that are posted on `stream`.
fn take(stream: &TcpStream) -> Vec<Span> {
    answer(stream, 200, &[])
}

/// Reads the spans that are posted on `stream`, and answers with `status` and `message`.
fn answer(stream: &TcpStream, status: u16, message: &[u8]) -> Vec<Span> {
    answer_with(stream, status, "", message)
}

fn answer_with(mut stream: &TcpStream, status: u16, headers: &str, message: &[u8]) -> Vec<Span> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        let mut byte = [0];
        stream.read_exact(&mut byte).unwrap();
        head.push(byte[0]);
    }
    let head = String::from_utf8(head).unwrap();
    assert!(head.starts_with("POST /v1/traces HTTP/1.1\r\n"), "{head}");
    assert!(head.contains("\r\ncontent-type: application/x-protobuf\r\n"), "{head}");
    let length = head.split("content-length: ").nth(1).unwrap().split('\r').next().unwrap();
    let mut body = vec![0; length.parse().unwrap()];
    stream.read_exact(&mut body).unwrap();
    let head = format!(
        "HTTP/1.1 {status} \r\n{headers}Content-Type: {PROTOBUF}\r\nContent-Length: {}\r\n\r\n",
        message.len()
    );
    stream.write_all(&[head.as_bytes(), message].concat()).unwrap();
    let mut request = ExportTraceServiceRequest::decode(&*body).unwrap();
    let mut resource = request.resource_spans.pop().unwrap();
    let attributes = resource.resource.unwrap().attributes;
    assert!(attributes.iter().any(|attribute| attribute.key == "service.name"));
    resource.scope_spans.pop().unwrap().spans
}

/// A thread that records all spans of a region.
struct SpanRecorder {
    address: SocketAddr,
    taken: JoinHandle<Vec<Span>>,
}

impl SpanRecorder {
    fn from(collector: &Collector) -> Self {
        let listener = collector.0.try_clone().unwrap();
        let address = listener.local_addr().unwrap();
        let taken = thread::spawn(move || {
            let mut spans = Vec::new();
            loop {
                let (stream, _) = listener.accept().unwrap();
                stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
                if stream.peek(&mut [0]).unwrap() == 0 {
                    return spans;
                }
                spans.extend(take(&stream));
            }
        });
        Self { address, taken }
    }

    /// Stops the region and returns all its spans.
    async fn until_stopped(self, running: Running) -> Vec<Span> {
        running.stop().await;
        drop(TcpStream::connect(self.address).unwrap());
        actix_rt::task::spawn_blocking(|| self.taken.join().unwrap()).await.unwrap()
    }
}

fn hex(bytes: &[u8]) -> String {
    use std::fmt::Write as _;
    bytes.iter().fold(String::new(), |mut text, byte| {
        write!(text, "{byte:02x}").unwrap();
        text
    })
}

#[actix_rt::test]
async fn a_write_is_one_span_with_one_below_it_for_each_step() {
    let collector = Collector::listen();
    let recorder = SpanRecorder::from(&collector);
    let running = collector.region(100).await;
    running.define("reg", r#"{"type":"register"}"#).await;
    let parent = format!("{JSON}traceparent: 00-{TRACE}-b7ad6b7169203331-01\r\n");
    let path = "/v1/tables/reg/items/k";
    assert_eq!(running.call("PUT", path, &parent, "1").await.status, 201);
    let unsampled = format!("{JSON}traceparent: 00-{TRACE}-b7ad6b7169203331-00\r\n");
    assert_eq!(running.call("PUT", path, &unsampled, "2").await.status, 200);
    assert_eq!(running.call("PUT", path, JSON, "{").await.status, 400);
    assert_eq!(running.get(path).await.status, 200);
    let spans = recorder.until_stopped(running).await;

    let roots: Vec<_> = spans.iter().filter(|span| span.name.contains(' ')).collect();
    let names: Vec<_> = roots.iter().map(|span| span.name.as_str()).collect();
    let item = "PUT /v1/tables/{table}/items/{key}";
    assert_eq!(names, ["PUT /v1/tables/{table}", item, item], "no read, and none unsampled");

    let write = roots[1];
    assert_eq!(hex(&write.trace_id), TRACE);
    assert_eq!(hex(&write.parent_span_id), "b7ad6b7169203331");
    let below = |root: &Span| {
        let steps = spans.iter().filter(|span| span.parent_span_id == root.span_id);
        steps.cloned().collect::<Vec<_>>()
    };
    let steps = below(write);
    let names: Vec<_> = steps.iter().map(|span| span.name.as_str()).collect();
    assert_eq!(names, ["parse", "mailbox", "decide", "journal", "reply"]);
    let mut at = write.start_time_unix_nano;
    for step in &steps {
        assert_eq!(step.trace_id, write.trace_id);
        assert_eq!(step.start_time_unix_nano, at, "{}", step.name);
        assert!(step.end_time_unix_nano >= at, "{}", step.name);
        at = step.end_time_unix_nano;
    }
    assert_eq!(at, write.end_time_unix_nano);

    let refused = roots[2];
    assert_eq!((refused.trace_id.len(), refused.parent_span_id.len()), (16, 0));
    assert_ne!(refused.trace_id, write.trace_id);
    assert_eq!(below(refused), []);
}

#[actix_rt::test]
async fn a_region_that_applies_a_traced_write_links_to_its_span() {
    let local = Collector::listen();
    let remote = Collector::listen();
    let (local_recorder, remote_recorder) =
        (SpanRecorder::from(&local), SpanRecorder::from(&remote));
    let eu_west = Running::start_as("eu-west", |settings| {
        settings.telemetry.otlp_endpoint = remote.endpoint();
        settings.cluster.regions.insert(0, absent("us-east"));
    })
    .await;
    let us_east = Running::start_with(|settings| {
        settings.telemetry.otlp_endpoint = local.endpoint();
        let replication = eu_west.region().cluster().replication_address().into();
        settings.cluster.regions.push(MemberSettings { replication, ..absent("eu-west") });
    })
    .await;
    us_east.define("reg", r#"{"type":"register"}"#).await;
    let sampled = format!("traceparent: 00-{TRACE}-b7ad6b7169203331-01\r\n");
    let unsampled = format!("traceparent: 00-{TRACE}-b7ad6b7169203331-00\r\n");
    for (trace, status) in [(&*sampled, 201), (&*unsampled, 200), ("", 200)] {
        // The response waits until the peer has applied the write.
        let path = "/v1/tables/reg/items/k?w=2";
        let reply = us_east.call("PUT", path, &format!("{JSON}{trace}"), "1").await;
        assert_eq!(reply.status, status, "{reply:?}");
    }
    let applied = remote_recorder.until_stopped(eu_west).await;
    let written = local_recorder.until_stopped(us_east).await;

    let writes: Vec<_> = written.iter().filter(|span| span.name.contains("items")).collect();
    let [continued, fresh] = &*writes else { panic!("{writes:?}") };
    assert_eq!(hex(&continued.trace_id), TRACE);
    assert_eq!(applied.len(), 2, "neither the unsampled one nor the definition: {applied:?}");
    for (apply, write) in applied.iter().zip([continued, fresh]) {
        assert_eq!(apply.name, "apply");
        let [link] = &*apply.links else { panic!("{apply:?}") };
        assert_eq!((&link.trace_id, &link.span_id), (&write.trace_id, &write.span_id));
        assert_ne!(apply.trace_id, write.trace_id, "a trace of its own");
        assert_eq!(apply.parent_span_id, [0; 0]);
        assert!(apply.start_time_unix_nano <= apply.end_time_unix_nano);
        assert!(apply.attributes.iter().any(|attribute| attribute.key == "tombolo.change"));
    }
}

#[actix_rt::test]
async fn a_full_queue_drops_and_counts_traces() {
    let collector = Collector::listen();
    let running = collector.region(1).await;
    running.define("reg", r#"{"type":"register"}"#).await;
    // The first trace is unanswered. One more fits in the queue, and the others are dropped.
    let stream = collector.accept().await;
    for key in 0..3 {
        let path = format!("/v1/tables/reg/items/{key}");
        assert_eq!(running.put(&path, "1").await.status, 201);
    }
    let page = call(running.admin, "GET", "/metrics", "", "").await;
    let dropped = "tombolo_traces_dropped_total{reason=\"queue_full\"} 2\n";
    assert!(page.text().contains(dropped), "{}", page.text());
    take(&stream);
    let stream = collector.accept().await;
    assert_eq!(actix_rt::task::spawn_blocking(move || take(&stream).len()).await.unwrap(), 6);
    running.stop().await;
}

#[actix_rt::test]
async fn a_message_is_repeated_after_a_passing_fault_and_not_before_retry_after() {
    let collector = Collector::listen();
    let running = collector.region(100).await;
    running.define("reg", r#"{"type":"register"}"#).await;
    drop(collector.accept().await);
    let stream = collector.accept().await;
    let asked = Instant::now();
    let refused = answer_with(&stream, 429, "Retry-After: 2\r\n", &[]);
    let stream = collector.accept().await;
    assert!(asked.elapsed() >= Duration::from_secs(2));
    assert_eq!(running.put("/v1/tables/reg/items/k", "1").await.status, 201);
    assert_eq!(take(&stream), refused);
    // The next message shows that the answer has been counted.
    let stream = collector.accept().await;
    let page = call(running.admin, "GET", "/metrics", "", "").await;
    for line in ["traces_sent_total 1\n", "traces_dropped_total{reason=\"not_taken\"} 0\n"] {
        assert!(page.text().contains(line), "{line}{}", page.text());
    }
    assert_eq!(take(&stream).len(), 6);
    running.stop().await;
}

#[actix_rt::test]
async fn a_request_span_has_the_attributes_of_an_http_server_and_no_key() {
    let collector = Collector::listen();
    let recorder = SpanRecorder::from(&collector);
    let running = Running::start_partitioned(|settings| {
        settings.telemetry.otlp_endpoint = collector.endpoint();
    })
    .await;
    let unmet = running.put("/v1/tables/before/item?key=ann&w=2&timeout_ms=1", "1").await;
    assert_eq!(unmet.status, 504);
    let spans = recorder.until_stopped(running).await;

    let write = spans.iter().find(|span| span.name.ends_with("/item")).unwrap();
    let attributes =
        write.attributes.iter().map(|it| match it.value.clone().and_then(|value| value.value) {
            Some(Value::StringValue(text)) => format!("{} {text:?}", it.key),
            Some(Value::IntValue(number)) => format!("{} {number}", it.key),
            other => panic!("{other:?}"),
        });
    let mut attributes: Vec<_> = attributes.collect();
    if space::place() != Place::Default {
        assert_eq!(attributes.pop().unwrap(), r#"tombolo.space "eu""#);
    }
    assert_eq!(
        attributes,
        [
            r#"http.request.method "PUT""#,
            r#"http.route "/v1/tables/{table}/item""#,
            r#"url.scheme "http""#,
            r#"url.path "/v1/tables/REDACTED/item""#,
            r#"url.query "key=REDACTED&w=2&timeout_ms=1""#,
            "http.response.status_code 504",
            r#"error.type "504""#,
        ]
    );
}

#[actix_rt::test]
async fn a_partial_success_a_refusal_and_a_garbled_answer_are_counted() {
    let collector = Collector::listen();
    let running = collector.region(100).await;
    running.define("reg", r#"{"type":"register"}"#).await;
    let rejecting = |rejected_spans| {
        let partial = ExportTracePartialSuccess { rejected_spans, error_message: "old".to_owned() };
        ExportTraceServiceResponse { partial_success: Some(partial) }.encode_to_vec()
    };
    let mut stream = collector.accept().await;
    // The first message has the definition's span. Each later one has three writes of six spans.
    for (status, message, traces, spans) in [
        (200, rejecting(0), (1, 0), (1, 0)),
        (200, rejecting(2), (2, 2), (17, 2)),
        (200, rejecting(i64::MAX), (2, 5), (17, 20)),
        (500, Vec::new(), (2, 8), (17, 38)),
        (200, vec![0xff], (2, 11), (17, 56)),
    ] {
        for _ in 0..3 {
            assert!(running.put("/v1/tables/reg/items/k", "1").await.status < 300);
        }
        answer(&stream, status, &message);
        // The next message shows that the answer has been counted.
        stream = collector.accept().await;
        let page = call(running.admin, "GET", "/metrics", "", "").await;
        for (name, (sent, dropped)) in [("traces", traces), ("trace_spans", spans)] {
            for line in [
                format!("tombolo_{name}_sent_total {sent}\n"),
                format!("tombolo_{name}_dropped_total{{reason=\"not_taken\"}} {dropped}\n"),
            ] {
                assert!(page.text().contains(&line), "{line}{}", page.text());
            }
        }
    }
    take(&stream);
    running.stop().await;
}
