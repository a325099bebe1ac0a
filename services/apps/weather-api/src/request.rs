//! Reads and writes as values, so that they can be executed, used as keys and retried.

use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WeatherQuery {
    City(i64),
    Cities(ListPage),
    Forecast(i64),
    Forecasts(ListPage),
    /// A page of cities with their newest forecasts.
    WeatherForecast {
        page: ListPage,
        forecasts_max: i64,
    },
}

/// A page of a list ordered by id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ListPage {
    pub(crate) limit: i64,
    pub(crate) offset: i64,
}

/// A write request. Its `Debug` output is compared to detect reuse of an `Idempotency-Key` for a
/// different write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum WeatherChange {
    AddCity {
        name: Option<String>,
    },
    ChangeCity {
        id: i64,
        name: Option<String>,
    },
    AddForecast {
        city_id: i64,
        forecast: Weather,
    },
    /// Updates a forecast. If `city_id` is `None`, the forecast keeps its city.
    ChangeForecast {
        id: i64,
        city_id: Option<i64>,
        forecast: Weather,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Weather {
    pub(crate) date_time: i64,
    pub(crate) temperature: i32,
    pub(crate) summary: Option<String>,
}

/// The result of a write that the database executed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum WriteResult {
    Made(String),
    /// Not applied: the target record does not exist.
    Absent(RecordId),
    /// Not applied: the write references a city that does not exist.
    NoSuchCity(i64),
    /// Not applied: the `Idempotency-Key` was already used for a different write.
    OtherRequest,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecordId {
    City(i64),
    Forecast(i64),
}

impl WeatherQuery {
    /// Returns the id of the record to report as missing if the read finds nothing.
    pub(crate) fn record_id(&self) -> RecordId {
        match *self {
            Self::City(id) => RecordId::City(id),
            Self::Forecast(id) => RecordId::Forecast(id),
            // List queries always have a result.
            Self::Cities(_) | Self::Forecasts(_) | Self::WeatherForecast { .. } => {
                RecordId::City(0)
            }
        }
    }
}

impl fmt::Display for RecordId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::City(id) => write!(f, "there is no city {id}"),
            Self::Forecast(id) => write!(f, "there is no forecast {id}"),
        }
    }
}
