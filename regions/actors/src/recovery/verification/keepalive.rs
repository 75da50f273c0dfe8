//! A busy region may need a minute to load, compare and join a huge item. Its peer would take that for silence.
//!
//! So each side of a comparison sends keepalives while it works.

use core::pin::pin;
use core::time::Duration;

use tokio::time::timeout;
use tombolo_protocol::Frame;

use crate::peers::connection::ConnectionError;

const INTERVAL: Duration = Duration::from_secs(10);

/// Work that outlasts this many keepalives may hang, so the peer is left to time out.
const KEEPALIVES: usize = 30;

/// The frame that a state transfer also uses to show that its sender is alive.
pub(super) const KEEPALIVE: Frame = Frame::Counted { items: None };

/// Waits for `work`, and calls `send` whenever a keepalive is due.
pub(super) async fn with_keepalives<T>(
    work: impl Future<Output = Result<T, ConnectionError>>,
    mut send: impl AsyncFnMut() -> Result<(), ConnectionError>,
) -> Result<T, ConnectionError> {
    let mut work = pin!(work);
    for _ in 0..KEEPALIVES {
        if let Ok(result) = timeout(INTERVAL, &mut work).await {
            return result;
        }
        send().await?;
    }
    work.await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn long_work_sends_a_bounded_number_of_keepalives() {
        for (seconds, expected) in [(1, 0), (35, 3), (999, KEEPALIVES)] {
            let work = async {
                tokio::time::sleep(Duration::from_secs(seconds)).await;
                Ok(())
            };
            let mut count = 0;
            let send = async || {
                count += 1;
                Ok(())
            };
            with_keepalives(work, send).await.unwrap();
            assert_eq!(count, expected);
        }
    }
}
