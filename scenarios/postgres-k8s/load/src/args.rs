//! Command-line arguments.

use std::path::PathBuf;
use std::time::Duration;

use http::Uri;

/// Send sequential requests and print the backend and database that served each
#[derive(Debug, clap::Parser)]
#[command(after_help = EXAMPLES)]
pub(crate) struct LoadArgs {
    /// The URL to request: `http://HOST[:PORT]/PATH`
    #[arg(value_name = "URL", required_unless_present = "record", conflicts_with = "record", value_parser = http_url)]
    pub(crate) url: Option<Uri>,
    /// Number of sequential requests
    #[arg(long, value_name = "N", env = "ATTEMPTS", default_value_t = 20)]
    pub(crate) attempts: u64,
    /// Delay between a response and the next request, in seconds or with a unit
    #[arg(long, value_name = "TIME", env = "DELAY", default_value = "0.5", value_parser = seconds)]
    pub(crate) delay: Duration,
    /// Request timeout, in seconds or with a unit
    #[arg(long, value_name = "TIME", default_value = "60", value_parser = seconds)]
    pub(crate) timeout: Duration,
    /// The log file of the database proxy (HAProxy with `option tcplog`)
    #[arg(long, value_name = "FILE", conflicts_with_all = ["proxy_log_command", "record"])]
    pub(crate) proxy_log: Option<PathBuf>,
    /// A shell command that streams the database proxy's log
    #[arg(long, value_name = "COMMAND", conflicts_with = "record")]
    pub(crate) proxy_log_command: Option<String>,
    /// The proxy backend that contains the database servers
    #[arg(long, value_name = "NAME", default_value = "pg_pool")]
    pub(crate) pool: String,
    /// Print the requests from a record written by `squall run --record` instead of sending any
    #[arg(long, value_name = "FILE")]
    pub(crate) record: Option<PathBuf>,
    /// With `--record`, print only this client's requests
    #[arg(long, value_name = "NAME", requires = "record")]
    pub(crate) client: Option<String>,
}

const EXAMPLES: &str = "\
Prints one line per request, with its send time in UTC:
  [01] 12:00:00 | backend=10.42.2.8:8000 | db=pg1 | body={\"users\":3,\"pod\":\"backend-6f…\"}

Examples:
  squall-load http://127.0.0.1:8081/users --proxy-log-command \\
      'kubectl -n highload-dns logs -f deploy/haproxy --since=1s'
  squall-load http://127.0.0.1:8080/data --proxy-log haproxy.log --pool postgres_back
  squall-load http://127.0.0.1:8081/users --attempts 100 --delay 100ms
  squall run FILE --record run.json; squall-load --record run.json

Exit status: 0 if every status was 200 to 399, 1 if not, 2 on an error or without requests";

fn http_url(text: &str) -> Result<Uri, &'static str> {
    let url = text.parse().ok().filter(|url: &Uri| url.scheme_str() == Some("http"));
    url.ok_or("expected `http://HOST:PORT/PATH`; HTTPS is not supported")
}

/// Parses plain seconds, as `sleep` does, or a duration with a unit.
fn seconds(text: &str) -> Result<Duration, String> {
    if let Ok(seconds) = text.parse::<f64>() {
        return Duration::try_from_secs_f64(seconds).map_err(|error| error.to_string());
    }
    squall_units::duration(text).map_err(|error| format!("{}; {}", error.message, error.help))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duration_without_unit_is_in_seconds() {
        assert_eq!(seconds("0.5"), Ok(Duration::from_millis(500)));
        assert_eq!(seconds("250ms"), Ok(Duration::from_millis(250)));
        assert!(seconds("-1").is_err() && seconds("soon").is_err());
    }
}
