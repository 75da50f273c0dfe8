//! The addresses of a name are dialled at short intervals until one accepts (Happy Eyeballs, RFC 8305).
//!
//! An address that drops packets therefore hides no other, and a distant one still has enough time.

use core::fmt::Display;
use core::time::Duration;
use std::io;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, sleep, timeout_at};

use super::DialError;

/// The longest head start of one address before the next.
const HEAD_START_MAX: Duration = Duration::from_millis(250);

/// Dials the addresses in order, and returns the first connection. The next one begins when the last has
/// failed or has used its head start. Each runs until `deadline`, and has at least half of the time.
pub(super) async fn race<A: Copy + Display, C, F: Future<Output = io::Result<C>>>(
    addresses: &[A],
    deadline: Instant,
    connect: impl Fn(A) -> F,
) -> Result<(A, C), DialError> {
    let count = u32::try_from(addresses.len()).unwrap_or(u32::MAX).max(1);
    let head_start = HEAD_START_MAX.min((deadline - Instant::now()) / 2 / count);
    let mut waiting = addresses.iter().enumerate();
    let mut running = FuturesUnordered::new();
    let mut errors: Vec<_> = addresses.iter().map(|_| None).collect();
    loop {
        if let Some((nth, address)) = waiting.next() {
            let connecting = timeout_at(deadline, connect(*address));
            running.push(async move { (nth, connecting.await) });
        }
        tokio::select! {
            biased;
            ended = running.next() => match ended {
                Some((nth, Ok(Ok(connection)))) => return Ok((addresses[nth], connection)),
                Some((nth, Ok(Err(error)))) => errors[nth] = Some(error),
                Some((_, Err(_))) => {}
                None => break,
            },
            () = sleep(head_start), if waiting.len() > 0 => {}
        }
    }
    let describe = |(address, error): (&A, &Option<io::Error>)| match error {
        Some(error) => format!("{address}: {error}"),
        None => format!("{address}: timed out"),
    };
    let attempts: Vec<_> = addresses.iter().zip(&errors).map(describe).collect();
    let is_timeout = errors.iter().any(Option::is_none);
    Err(DialError::Connect { attempts: attempts.join("; "), is_timeout })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Dials addresses that answer as their names say. Returns the result, and the time taken in ms.
    async fn run(addresses: &[&'static str]) -> (Result<&'static str, String>, u128) {
        let began = Instant::now();
        let connect = async |address| match address {
            "refuses" => Err(io::ErrorKind::ConnectionRefused.into()),
            "drops" => core::future::pending().await,
            "far" => {
                sleep(Duration::from_millis(1_900)).await;
                Ok(())
            }
            _ => Ok(()),
        };
        let raced = race(addresses, began + Duration::from_secs(2), connect).await;
        let result = raced.map(|(address, ())| address).map_err(|error| error.to_string());
        (result, began.elapsed().as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn every_address_gets_its_share_of_the_time() {
        assert_eq!(run(&["refuses", "near"]).await, (Ok("near"), 0));
        assert_eq!(run(&["drops", "near"]).await, (Ok("near"), 250));
        assert_eq!(run(&["far", "drops", "drops"]).await, (Ok("far"), 1_900));
        let many = [&["drops"; 19][..], &["near"]].concat();
        assert_eq!(run(&many).await, (Ok("near"), 950));
    }

    #[tokio::test(start_paused = true)]
    async fn a_failure_names_every_address_with_its_cause() {
        let reason = "cannot connect to drops: timed out; refuses: connection refused";
        assert_eq!(run(&["drops", "refuses"]).await, (Err(reason.to_owned()), 2_000));
    }
}
