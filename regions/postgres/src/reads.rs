//! A reader must know which revision its entries belong to, although a commit may fall between two statements.
//!
//! So a read is one statement. Its result has a row for each entry, and one more with only the revision.

use tokio_postgres::Row;
use tombolo_storage::database::{Area, DatabaseError, Page, Selection, StoredLease};

use crate::connection::{SqlConnection, column};
use crate::failure;
use crate::schema::table;

impl SqlConnection {
    pub(crate) fn lease(&self) -> Result<StoredLease, DatabaseError> {
        let sql =
            format!("SELECT holder, revision FROM {}.spaces WHERE space = 'nodes'", self.schema);
        let row = self.query_row(&sql)?;
        Ok(StoredLease { holder: unsigned(&row, 0)?, revision: unsigned(&row, 1)? })
    }

    /// Reads one page. The server visits all selected rows, but fetches large values only up to `bytes_max`.
    pub(crate) fn read(
        &self,
        area: Area,
        selection: Selection<'_>,
        bytes_max: usize,
    ) -> Result<Page, DatabaseError> {
        let schema = &self.schema;
        let table = table(area);
        let is_descending = matches!(selection, Selection::Range { is_descending: true, .. });
        let order = if is_descending { "ORDER BY key DESC" } else { "ORDER BY key" };
        let sql = |condition: &str| {
            format!(
                "SELECT key, value, NULL::bigint FROM (\
                SELECT key, value, sum(octet_length(value)) OVER ({order} ROWS UNBOUNDED PRECEDING) AS total \
                FROM (SELECT key, value FROM {schema}.{table} WHERE {condition}) AS selected\
             ) AS summed WHERE total - octet_length(value) < $1::bigint \
             UNION ALL SELECT NULL, NULL, revision FROM {schema}.spaces WHERE space = '{table}'"
            )
        };
        let signed = |number| i64::try_from(number).unwrap_or(i64::MAX);
        let bytes_max = signed(bytes_max.max(1));
        let rows = match selection {
            Selection::Keys(keys) => {
                self.query(&sql("key = ANY($2::bytea[])"), &[&bytes_max, &keys])?
            }
            Selection::Range { start, end, limit, .. } => {
                let sql = sql(&format!("key >= $2 AND key < $3 {order} LIMIT $4"));
                self.query(&sql, &[&bytes_max, &start, &end, &signed(limit)])?
            }
        };
        let mut entries = Vec::with_capacity(rows.len());
        let mut revision = None;
        for row in rows {
            match column::<Option<Vec<u8>>>(&row, 0)? {
                Some(key) => entries.push((key, column(&row, 1)?)),
                None => revision = Some(unsigned(&row, 2)?),
            }
        }
        // SQL promises no order for a union. Rows that arrive in order cost one pass.
        entries.sort_unstable();
        if is_descending {
            entries.reverse();
        }
        Ok(Page { revision: revision.ok_or_else(failure::missing_row)?, entries })
    }
}

/// SQL has no unsigned integers, so a `bigint` holds their bits.
fn unsigned(row: &Row, index: usize) -> Result<u64, DatabaseError> {
    column(row, index).map(i64::cast_unsigned)
}
