//! Runs a workload's operations in sequence and checks every response.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::rc::Rc;

use anyhow::{Context as _, bail};
use hdrhistogram::Histogram;
use serde_json::Value;
use tokio::time::Instant;

use super::choice::KeyChooser;
use super::mix::{YcsbOperation, YcsbWorkload};
use super::records::{RECORD_BYTES_MIN, ReadableRecords, field, record};
use crate::http::{self, BorrowedResponse};
use crate::load::{self, ITEMS_PATH, StoreClient, StoreProtocol, postgres};

/// The longest scan. Each length is drawn uniformly.
const SCAN_RECORDS_MAX: u64 = 100;
/// More than 3 % of the keys sort after this, so a scan from an earlier key is never cut short.
const LAST_KEYS: &str = "user9";

/// The latencies of each operation, indexed like [`YcsbOperation::ALL`].
pub(super) type OperationLatencies = [Histogram<u64>; YcsbOperation::ALL.len()];

pub(super) struct YcsbClient {
    pub(super) server: SocketAddr,
    pub(super) protocol: StoreProtocol,
    pub(super) connection: StoreClient,
    pub(super) chooser: KeyChooser,
    pub(super) records: Rc<RefCell<ReadableRecords>>,
}

/// Creates empty histograms.
pub(super) fn times() -> anyhow::Result<OperationLatencies> {
    let times: Vec<_> =
        YcsbOperation::ALL.iter().map(|_| load::histogram()).collect::<Result<_, _>>()?;
    times.try_into().ok().context("an operation has no histogram")
}

impl YcsbClient {
    /// Runs until `end`, measuring the operations that complete from `measured_from` on.
    pub(super) async fn run(
        mut self,
        workload: YcsbWorkload,
        measured_from: Instant,
        end: Instant,
        times_ns: &RefCell<OperationLatencies>,
    ) -> anyhow::Result<()> {
        let mut started = Instant::now();
        while started < end {
            let draw = u32::try_from(self.chooser.below(100))?;
            let operation = workload.operation(draw);
            self.operate(operation).await.with_context(|| operation.title())?;
            let done = Instant::now();
            if done >= measured_from && done < end {
                load::record(&mut times_ns.borrow_mut()[operation as usize], done - started);
            }
            started = done;
        }
        Ok(())
    }

    async fn operate(&mut self, operation: YcsbOperation) -> anyhow::Result<()> {
        if operation == YcsbOperation::Insert {
            let index = self.records.borrow_mut().begin_insert();
            let key = self.records.borrow().key(index);
            self.write(&key).await?;
            self.records.borrow_mut().end_insert(index);
            return Ok(());
        }
        let index = self.chooser.record(self.records.borrow().count())?;
        let key = self.records.borrow().key(index);
        match operation {
            YcsbOperation::Read => self.read(&key).await.map(drop),
            YcsbOperation::Update | YcsbOperation::Insert => self.write(&key).await,
            YcsbOperation::Scan => self.scan(&key).await,
            YcsbOperation::ReadModifyWrite => {
                let mut item: Value = serde_json::from_slice(self.read(&key).await?)?;
                let (name, value) = field(&mut self.chooser);
                item["value"][name] = value.into();
                self.put(&key, &item["value"].to_string()).await
            }
        }
    }

    async fn read(&mut self, key: &str) -> anyhow::Result<&[u8]> {
        let request = http::request(self.server, "GET", &format!("{ITEMS_PATH}{key}"), None);
        let answer = self.connection.exchange(request.as_bytes()).await?;
        let answer = BorrowedResponse::parse(answer)?.context("the response is incomplete")?;
        if answer.body().len() < RECORD_BYTES_MIN {
            bail!("record {key} is incomplete: {}", String::from_utf8_lossy(answer.body()));
        }
        Ok(answer.body())
    }

    /// Writes a whole new record.
    pub(super) async fn write(&mut self, key: &str) -> anyhow::Result<()> {
        let record = record(&mut self.chooser);
        self.put(key, &record).await
    }

    async fn put(&mut self, key: &str, record: &str) -> anyhow::Result<()> {
        let request = match self.protocol {
            StoreProtocol::Postgres => postgres::execution("put", &[key, record])?,
            _ => http::request(self.server, "PUT", &format!("{ITEMS_PATH}{key}"), Some(record))
                .into(),
        };
        self.connection.exchange(&request).await.map(drop)
    }

    async fn scan(&mut self, key: &str) -> anyhow::Result<()> {
        let records = 1 + self.chooser.below(SCAN_RECORDS_MAX);
        let request = if let StoreProtocol::Postgres = self.protocol {
            postgres::execution("scan", &[key, &records.to_string()])?
        } else {
            let path = format!("{}/items?from={key}&limit={records}", load::TABLE_PATH);
            http::request(self.server, "GET", &path, None).into()
        };
        let bytes = self.connection.exchange(&request).await?.len();
        let expected = if key < LAST_KEYS { usize::try_from(records)? } else { 1 };
        if bytes < expected * RECORD_BYTES_MIN {
            bail!("a scan of {records} records from {key} returned only {bytes} bytes");
        }
        Ok(())
    }
}
