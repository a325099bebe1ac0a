//! Encodes result rows as they are read from SQLite, with a size limit.

use bytes::{BufMut, BytesMut};
use pgwire::messages::Message;
use pgwire::messages::data::DataRow;
use rusqlite::types::ValueRef;
use squall_postgres_sql::error::{PgError, Result, pg_error};
use squall_postgres_sql::types::{Ty, TypedColumn};
use squall_postgres_sql::value::{binary, text};

/// Maximum result size of one statement in bytes. Larger results fail with 54000.
pub const RESULT_BYTES_MAX: usize = 64 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValueFormat {
    /// The text wire format (format code 0).
    Text,
    /// The binary wire format (format code 1).
    Binary,
}

/// A result set, as encoded DataRow messages.
#[derive(Debug, Default)]
pub struct EncodedRows {
    /// The concatenated messages.
    pub data: BytesMut,
    /// The end offset of each message in `data`.
    pub ends: Vec<usize>,
}

impl EncodedRows {
    pub fn count(&self) -> usize {
        self.ends.len()
    }

    /// Appends a row, calling `value` with each column index.
    pub fn push<'v>(
        &mut self,
        columns: &[TypedColumn],
        formats: &[ValueFormat],
        mut value: impl FnMut(usize) -> Result<ValueRef<'v>>,
    ) -> Result<()> {
        let mut body = BytesMut::with_capacity(columns.len() * 16);
        for (i, column) in columns.iter().enumerate() {
            let format = formats.get(i).copied().unwrap_or(ValueFormat::Text);
            encode(column, format, value(i)?, &mut body)?;
        }
        if self.data.len() + body.len() > RESULT_BYTES_MAX {
            return Err(
                pg_error!("54000": "the result of this statement is too large").detail(format!(
                    "The PostgreSQL emulator limits the result of a statement to {RESULT_BYTES_MAX} bytes."
                )),
            );
        }
        DataRow::new(body, columns.len() as i16)
            .encode(&mut self.data)
            .map_err(|error| PgError::new("54000", error.to_string()))?;
        self.ends.push(self.data.len());
        Ok(())
    }
}

/// Encodes one DataRow field: its length, or -1 for NULL, followed by its bytes.
fn encode(
    column: &TypedColumn,
    format: ValueFormat,
    value: ValueRef<'_>,
    out: &mut BytesMut,
) -> Result<()> {
    let mut field = Vec::new();
    let mut shown = String::new();
    match (column.ty, format, value) {
        (_, _, ValueRef::Null) => {
            out.put_i32(-1);
            return Ok(());
        }
        (Ty::Bpchar, _, ValueRef::Text(text)) if column.typmod >= 4 => {
            let length = (column.typmod - 4) as usize;
            shown = format!("{:length$}", String::from_utf8_lossy(text));
        }
        (ty, ValueFormat::Text, value) => text::write(ty, value, &mut shown)?,
        (ty, ValueFormat::Binary, value) => binary::write(ty, value, &mut field)?,
    }
    if field.is_empty() {
        field = shown.into_bytes();
    }
    out.put_i32(field.len() as i32);
    out.put_slice(&field);
    Ok(())
}
