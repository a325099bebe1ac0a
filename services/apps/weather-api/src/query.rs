//! SQL for reads, and serialization of the results as JSON.

use axum::body::Bytes;
use serde::Serialize;
use squall_resilient::Deadline;
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use crate::connection::DatabaseConnection;
use crate::failure::StatementFailure;
use crate::request::{ListPage, WeatherQuery};

#[derive(Serialize)]
struct City {
    id: i64,
    name: Option<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Forecast {
    id: i64,
    city_id: i64,
    date_time: i64,
    temperature: i32,
    summary: Option<String>,
}

#[derive(Serialize)]
struct WeatherForecast {
    id: i64,
    name: Option<String>,
    forecast: Vec<Forecast>,
}

const CITY: &str = "SELECT id, name FROM cities WHERE id = $1";
const CITIES: &str = "SELECT id, name FROM cities ORDER BY id LIMIT $1 OFFSET $2";
const FORECAST: &str =
    r#"SELECT id, "cityId", "dateTime", temperature, summary FROM forecast WHERE id = $1"#;
const FORECASTS: &str = r#"SELECT id, "cityId", "dateTime", temperature, summary FROM forecast
    ORDER BY id LIMIT $1 OFFSET $2"#;

/// Fetches a page of cities with their newest forecasts in one query. It finds the forecast ids in
/// an index, then fetches the rows by primary key.
const WEATHER_FORECAST: &str = r#"
    SELECT c.id, c.name, f.id, f."cityId", f."dateTime", f.temperature, f.summary
    FROM (SELECT id, name,
            (SELECT array_agg(n.id) FROM
                (SELECT g.id FROM forecast g WHERE g."cityId" = cities.id
                 ORDER BY g."dateTime" DESC, g.id DESC LIMIT $3) n) AS newest
          FROM cities ORDER BY id LIMIT $1 OFFSET $2) c
    LEFT JOIN forecast f ON f.id = ANY(c.newest)
    ORDER BY c.id, f."dateTime" DESC, f.id DESC"#;

/// The original application's query for the forecasts of one city.
const CITY_FORECASTS: &str = r#"SELECT id, "cityId", "dateTime", temperature, summary FROM forecast
    WHERE "cityId" = $1 ORDER BY "dateTime" DESC, id DESC LIMIT $2"#;

/// Runs a read and returns its JSON, or `None` if the record does not exist.
pub(crate) async fn run(
    connection: &DatabaseConnection,
    read: &WeatherQuery,
    is_n_plus_1: bool,
    deadline: Deadline,
) -> Result<Option<Bytes>, StatementFailure> {
    let ask = async |sql, numbers: &[i64]| {
        let params: Vec<_> = numbers
            .iter()
            .map(|number| (number as &(dyn tokio_postgres::types::ToSql + Sync), Type::INT8))
            .collect();
        connection.query(sql, &params, deadline).await
    };
    match *read {
        WeatherQuery::City(id) => one(ask(CITY, &[id]).await?, city),
        WeatherQuery::Forecast(id) => one(ask(FORECAST, &[id]).await?, |row| forecast(row, 0)),
        WeatherQuery::Cities(ListPage { limit, offset }) => {
            all(ask(CITIES, &[limit, offset]).await?, city)
        }
        WeatherQuery::Forecasts(ListPage { limit, offset }) => {
            all(ask(FORECASTS, &[limit, offset]).await?, |row| forecast(row, 0))
        }
        WeatherQuery::WeatherForecast { page: ListPage { limit, offset }, forecasts_max }
            if is_n_plus_1 =>
        {
            let mut list = Vec::new();
            for row in ask(CITIES, &[limit, offset]).await? {
                let City { id, name } = city(&row)?;
                let rows = ask(CITY_FORECASTS, &[id, forecasts_max]).await?;
                let forecast = rows.iter().map(|row| forecast(row, 0)).collect::<Result<_, _>>()?;
                list.push(WeatherForecast { id, name, forecast });
            }
            json(&list)
        }
        WeatherQuery::WeatherForecast { page: ListPage { limit, offset }, forecasts_max } => {
            json(&group_by_city(&ask(WEATHER_FORECAST, &[limit, offset, forecasts_max]).await?)?)
        }
    }
}

/// Groups rows sorted by city into one entry per city.
fn group_by_city(rows: &[Row]) -> Result<Vec<WeatherForecast>, StatementFailure> {
    let mut list: Vec<WeatherForecast> = Vec::new();
    for row in rows {
        let City { id, name } = city(row)?;
        if list.last().is_none_or(|last| last.id != id) {
            list.push(WeatherForecast { id, name, forecast: Vec::new() });
        }
        let has_forecast = value::<Option<i64>>(row, 2)?.is_some();
        if let Some(last) = list.last_mut().filter(|_| has_forecast) {
            last.forecast.push(forecast(row, 2)?);
        }
    }
    Ok(list)
}

fn one<T: Serialize>(
    rows: Vec<Row>,
    read: impl Fn(&Row) -> Result<T, StatementFailure>,
) -> Result<Option<Bytes>, StatementFailure> {
    match rows.first() {
        Some(row) => json(&read(row)?),
        None => Ok(None),
    }
}

fn all<T: Serialize>(
    rows: Vec<Row>,
    read: impl Fn(&Row) -> Result<T, StatementFailure>,
) -> Result<Option<Bytes>, StatementFailure> {
    json(&rows.iter().map(read).collect::<Result<Vec<T>, _>>()?)
}

fn json(value: &impl Serialize) -> Result<Option<Bytes>, StatementFailure> {
    let written = serde_json::to_vec(value).map_err(unexpected)?;
    Ok(Some(written.into()))
}

fn city(row: &Row) -> Result<City, StatementFailure> {
    Ok(City { id: value(row, 0)?, name: value(row, 1)? })
}

fn forecast(row: &Row, from: usize) -> Result<Forecast, StatementFailure> {
    Ok(Forecast {
        id: value(row, from)?,
        // The original's columns are nullable; it reads NULL numbers as 0.
        city_id: value::<Option<_>>(row, from + 1)?.unwrap_or_default(),
        date_time: value::<Option<_>>(row, from + 2)?.unwrap_or_default(),
        temperature: value::<Option<_>>(row, from + 3)?.unwrap_or_default(),
        summary: value(row, from + 4)?,
    })
}

/// Returns a column's value. An unexpected schema causes an error instead of a panic.
pub(crate) fn value<'a, T: tokio_postgres::types::FromSql<'a>>(
    row: &'a Row,
    at: usize,
) -> Result<T, StatementFailure> {
    row.try_get(at).map_err(unexpected)
}

fn unexpected(error: impl std::fmt::Display) -> StatementFailure {
    StatementFailure::Refused { why: format!("the query result has an unexpected type: {error}") }
}
