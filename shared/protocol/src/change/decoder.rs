//! Consecutive changes of a stream mostly list the same replicas and have the same `deps`.
//!
//! The decoder keeps both from the last change, with their bytes. Equal bytes need no second decoding and no second
//! check, and their changes share one vector.

use std::sync::Arc;

use tombolo_causality::{HybridTimestamp, ReplicaId, VersionVector};
use tombolo_replication::tentative::Tentative;
use tombolo_replication::{Change, SpanContext};

use super::{VERSION, WHAT, body, check, check_deltas, idempotency};
use crate::DecodeError;
use crate::envelope::{strip_version, take};
use crate::fields::FieldReader;
use crate::replica_table::{ReplicaLookup, WireDot};
use crate::wire::body_kind;

/// Decodes one change after another. No result depends on the changes before it.
#[derive(Debug, Default)]
pub struct ChangeDecoder {
    replicas: LastField<Vec<ReplicaId>>,
    deps: LastField<Arc<VersionVector>>,
    horizon: LastField<Arc<VersionVector>>,
}

/// The last bytes of a field, and their value.
#[derive(Debug, Default)]
struct LastField<T>(Option<(Box<[u8]>, T)>);

impl<T> LastField<T> {
    /// Reads the field, with `decode` if it differs from the last. No encoding of a field is a prefix of another.
    fn read(
        &mut self,
        fields: &mut FieldReader<'_>,
        decode: impl FnOnce(&mut FieldReader<'_>) -> Result<T, DecodeError>,
    ) -> Result<&T, DecodeError> {
        let start = fields.rest;
        self.0.take_if(|(bytes, _)| !start.starts_with(bytes));
        let (bytes, value) = match &mut self.0 {
            Some(last) => last,
            vacant => {
                let value = decode(fields)?;
                vacant.insert((start[..start.len() - fields.rest.len()].into(), value))
            }
        };
        fields.rest = &start[bytes.len()..];
        Ok(value)
    }
}

impl ChangeDecoder {
    /// Decodes a change that any region encoded with [`seal`](crate::seal).
    pub fn decode(&mut self, bytes: &[u8]) -> Result<Change, DecodeError> {
        let mut fields = FieldReader { what: WHAT, rest: strip_version(WHAT, VERSION, bytes)? };
        let seq = fields.take()?;
        let replicas = self.replicas.read(&mut fields, |fields| {
            // The bytes of a vector hold indexes into the replicas.
            self.deps = LastField::default();
            self.horizon = LastField::default();
            fields.take()
        })?;
        let replicas = ReplicaLookup::new(replicas)?;
        let dot = replicas.dot((0, seq))?;
        let stamp = HybridTimestamp::from_wide_bits(fields.take()?);
        let vector = |fields: &mut FieldReader<'_>| {
            replicas.vector(&fields.take::<Vec<WireDot>>()?).map(Arc::new)
        };
        let deps = Arc::clone(self.deps.read(&mut fields, vector)?);
        let horizon = Arc::clone(self.horizon.read(&mut fields, vector)?);
        let kind = fields.take()?;
        let body = fields.take()?;
        let idempotency = match fields.take()? {
            Some(record) => Some(idempotency::decode(&record, replicas)?),
            None => None,
        };
        let span = fields.take::<Option<_>>()?.map(|(trace, span)| SpanContext { trace, span });
        fields.finish()?;

        let (tentative, kind, body) = if kind == body_kind::TENTATIVE_ITEMS {
            let ((committed, increments), items) = take(WHAT, body)?;
            (Some(Tentative { committed, increments }), body_kind::ITEMS, items)
        } else {
            (None, kind, body)
        };
        let body = body::decode(kind, body, dot, replicas)?;
        let change = Change { dot, stamp, deps, horizon, body, idempotency, span, tentative };
        check(&change)?;
        check_deltas(&change)?;
        Ok(change)
    }
}
