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
use crate::http::{self, KeepAliveConnection};
use crate::load::{self, ITEMS_PATH};

/// The longest scan. Each length is drawn uniformly.
const SCAN_RECORDS_MAX: u64 = 100;

/// The latencies of each operation, indexed like [`YcsbOperation::ALL`].
pub(super) type OperationLatencies = [Histogram<u64>; YcsbOperation::ALL.len()];

pub(super) struct YcsbClient {
    pub(super) server: SocketAddr,
    pub(super) connection: KeepAliveConnection,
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
        times_ns: Rc<RefCell<OperationLatencies>>,
    ) -> anyhow::Result<()> {
        let mut started = Instant::now();
        while started < end {
            let draw = u32::try_from(self.chooser.below(100))?;
            let operation = workload.operation(draw);
            self.operate(operation).await.with_context(|| operation.title())?;
            let done = Instant::now();
            if done >= measured_from && done < end {
                let time = u64::try_from((done - started).as_nanos()).unwrap_or(u64::MAX);
                times_ns.borrow_mut()[operation as usize].saturating_record(time);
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
        answer.check()?;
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
        let path = format!("{ITEMS_PATH}{key}");
        let request = http::request(self.server, "PUT", &path, Some(record));
        self.connection.exchange(request.as_bytes()).await?.check()
    }

    async fn scan(&mut self, key: &str) -> anyhow::Result<()> {
        let records = 1 + self.chooser.below(SCAN_RECORDS_MAX);
        let items = ITEMS_PATH.trim_end_matches('/');
        let path = format!("{items}?from={key}&limit={records}");
        let request = http::request(self.server, "GET", &path, None);
        let answer = self.connection.exchange(request.as_bytes()).await?;
        answer.check()?;
        // Only the first record is certain to exist.
        if answer.body().len() < RECORD_BYTES_MIN {
            bail!(
                "the scan from {key} returned nothing: {}",
                String::from_utf8_lossy(answer.body())
            );
        }
        Ok(())
    }
}
