//! These tests check the Redis listener with a service whose commands are the calls of an admission.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, Lines};
use tokio::net::TcpStream;
use tombolo_api::mount::{Admission, Socket, SocketService};
use tombolo_api::{Listeners, Servers};
use tombolo_functions::QuickJs;
use tombolo_region::{Process, Region};
use tombolo_replication::access::{Secret, TokenId};
use tombolo_settings::{FirstToken, Listener, Settings};

#[derive(Debug)]
struct Calls;

impl SocketService for Calls {
    fn serve(self: Arc<Self>, socket: Socket, admission: Admission) -> LocalBoxFuture<'static, ()> {
        Box::pin(async move {
            let mut lines = BufReader::new(socket).lines();
            while let Ok(Some(line)) = lines.next_line().await {
                let result = match &*line {
                    "define" => admission.define_database("t").await,
                    "wait" => Err(admission.ended().await),
                    "log out" => {
                        admission.log_out();
                        Ok(())
                    }
                    credential => admission.authenticate(credential).await.map(drop),
                };
                let reply = format!("{}\n", result.map_or_else(|it| it.code, |()| "ok"));
                lines.get_mut().write_all(reply.as_bytes()).await.unwrap();
            }
        })
    }
}

struct Client(Lines<BufReader<TcpStream>>);

impl Client {
    async fn connect(address: SocketAddr) -> Self {
        Self(BufReader::new(TcpStream::connect(address).await.unwrap()).lines())
    }

    async fn call(&mut self, line: &str) -> String {
        self.0.get_mut().write_all(format!("{line}\n").as_bytes()).await.unwrap();
        self.0.next_line().await.unwrap().unwrap()
    }
}

#[actix_rt::test]
async fn a_socket_has_the_rights_and_limits_of_its_token_until_the_server_stops() {
    let directory = tempfile::tempdir().unwrap();
    let secret = Secret::new(TokenId(1), [2; 32]);
    let mut settings = Settings::for_region("us-east".parse().unwrap(), directory.path());
    settings.listen.replication = "127.0.0.1:0".parse().unwrap();
    settings.journal.segment_bytes = 1 << 20;
    settings.security.tokens = true;
    settings.security.token_connections_max = 1;
    settings.security.first_token_hash = Some(FirstToken::new(&secret, 1, settings.region.name));
    let [api, admin, redis] = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let address = redis.local_addr().unwrap();
    let token = secret.reveal();
    let tls = tombolo_tls::Tls::load(&settings).unwrap();
    let redis = vec![(settings.space_name(), Listener::Redis, redis)];
    let process = Process::new(&settings, tls);
    let servers = Servers::open(&process, &settings, Listeners { api, admin, redis }).unwrap();
    let dispatcher = servers.dispatcher(&settings, None);
    assert_eq!(
        Client::connect(address).await.call("PING").await,
        "-LOADING The region is starting"
    );

    let region = Region::start(process, settings, Arc::new(QuickJs)).await.unwrap();
    let _served = dispatcher.serve(region.clone(), Vec::new(), Some(Arc::new(Calls)));
    let mut clients = [Client::connect(address).await, Client::connect(address).await];
    for (nth, line, reply) in [
        (0, "define", "unauthenticated"),
        (0, &token, "ok"),
        (0, &token, "ok"),
        (0, "wrong", "unauthenticated"),
        (0, "define", "ok"),
        (1, &token, "too_many_connections"),
        (0, "log out", "ok"),
        (1, &token, "ok"),
        (1, "define", "ok"),
    ] {
        assert_eq!(clients[nth].call(line).await, reply, "{nth}: {line}");
    }
    assert!(region.data().view().catalog().by_name("t").is_some());

    let (ended, stopped) =
        tokio::join!(async move { clients[1].call("wait").await }, servers.stop());
    assert_eq!((&*ended, stopped.ok()), ("stopping", Some(())));
    region.stop().await;
}
