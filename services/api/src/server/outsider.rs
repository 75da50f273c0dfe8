//! A region answers here for a space that it does not serve.

use std::io;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::dev::Payload;
use tokio::net::TcpStream;
use tombolo_actors::Process;
use tombolo_replication::space::Space;
use tombolo_settings::Settings;

use super::api::RequestHead;
use super::node::relay::Relays;
use super::redis;
use crate::problem::Problem;

#[derive(Debug)]
pub(super) struct Outsider {
    process: Process,
}

impl Outsider {
    pub(super) fn new(process: &Process, _settings: &Settings, _relays: &Arc<Relays>) -> Self {
        Self { process: process.clone() }
    }

    pub(super) async fn answer(
        &self,
        space: &Space,
        _head: RequestHead<'_>,
        _payload: &mut Payload,
    ) -> Result<HttpResponse, Problem> {
        Err(not_served(space))
    }

    pub(super) async fn serve_redis(&self, space: &Space, stream: TcpStream) -> io::Result<()> {
        redis::refuse(&self.process.tls, stream, &not_served(space)).await
    }
}

fn not_served(space: &Space) -> Problem {
    let cause = "this region does not serve it".to_owned();
    Problem::SpaceUnavailable { space: space.name, cause }
}
