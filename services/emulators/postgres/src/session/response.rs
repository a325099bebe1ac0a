//! A statement's response, and the RowDescription of its columns.

use pgwire::messages::data::{FieldDescription, RowDescription};
use squall_postgres_sql::error::PgError;
use squall_postgres_sql::types::TypedColumn;
use squall_postgres_store::engine::rows::{EncodedRows, ValueFormat};

#[derive(Debug, Default)]
pub(super) struct StatementResponse {
    pub(super) rows: EncodedRows,
    pub(super) tag: String,
    pub(super) notices: Vec<PgError>,
}

impl StatementResponse {
    pub(super) fn tag(tag: impl Into<String>) -> Self {
        Self { tag: tag.into(), ..Self::default() }
    }

    pub(super) fn with(tag: impl Into<String>, notice: Option<PgError>) -> Self {
        Self { notices: notice.into_iter().collect(), ..Self::tag(tag) }
    }
}

pub(super) fn row_description(columns: &[TypedColumn], formats: &[ValueFormat]) -> RowDescription {
    let fields = columns
        .iter()
        .enumerate()
        .map(|(i, column)| {
            let format = i16::from(formats.get(i) == Some(&ValueFormat::Binary));
            FieldDescription::new(
                column.name.replace('\0', ""),
                0,
                0,
                column.ty.oid(),
                column.ty.length(),
                column.typmod,
                format,
            )
        })
        .collect();
    RowDescription::new(fields)
}
