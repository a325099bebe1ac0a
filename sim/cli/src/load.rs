//! `squall load`: prints one line per request with the backend and database that served it. Sends
//! the requests to a real deployment, or reads them from a record.
//!
//! | module | contents |
//! |---|---|
//! | [`args`] | command-line arguments |
//! | [`call`] | sends one HTTP request |
//! | [`proxy_log`] | finds a request's database in the proxy's log |
//! | [`row`] | formats one request |
//! | [`recorded`] | prints the requests of a record |
//! | [`tally`] | the final summary |
//!
//! Out of scope: load testing. Requests are sequential, so that each proxy log record belongs to
//! exactly one of them. Use `squall run` for clients with a request rate.

pub(crate) mod args;
mod call;
mod proxy_log;
mod recorded;
mod row;
mod tally;

use std::io;
use std::time::{Duration, SystemTime};

use http::Uri;
use squall_host::Host;
use tokio::signal::unix::{SignalKind, signal};

use crate::exit::{CommandResult, ignore_broken_pipe, print_stderr, reject_input, setup_error};
use crate::load::args::LoadArgs;
use crate::load::call::RequestResult;
use crate::load::proxy_log::{LogSource, ProxyLog};
use crate::load::row::RequestRow;
use crate::load::tally::RequestTally;
use crate::record;

/// How long to wait for the proxy's log record after a successful response.
const RECORD_WITHIN: Duration = Duration::from_secs(2);
/// How long to wait for the proxy's log record after a failed request, which may never have reached
/// the proxy.
const RECORD_OF_FAILED_WITHIN: Duration = Duration::from_millis(250);

/// Runs `squall load`.
pub(crate) fn load(args: &LoadArgs) -> CommandResult {
    if let Some(file) = &args.record {
        let record = record::read_with(file, args.client.as_slice())?;
        return Ok(recorded::print(&record, args.client.as_deref())?.end());
    }
    let target = call::target(args.url.as_deref().unwrap_or_default()).map_err(reject_input)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let done = runtime.and_then(|runtime| runtime.block_on(send_all(args, &target)));
    done.map(|tally| tally.end()).map_err(setup_error)
}

async fn send_all(args: &LoadArgs, target: &Uri) -> io::Result<RequestTally> {
    let mut interrupted = signal(SignalKind::interrupt())?;
    let source = args.proxy_log.clone().map(LogSource::File);
    let source = source.or_else(|| args.proxy_log_command.clone().map(LogSource::Command));
    let mut log = match source {
        Some(source) => Some(ProxyLog::follow(&source, &args.pool).await?),
        None => {
            print_stderr(
                "note: without --proxy-log or --proxy-log-command the database is not shown",
            );
            None
        }
    };
    let mut tally = RequestTally::default();
    let all = async {
        let host = Host::real();
        for number in 1..=args.attempts {
            let asked = SystemTime::now();
            if let Some(log) = &mut log {
                log.discard_pending()?;
            }
            let answer = call::call(&host, target, args.timeout).await;
            let database = match &mut log {
                Some(log) => database(log, &answer, asked).await?,
                None => None,
            };
            let row = RequestRow {
                number,
                at: asked,
                backend: answer.backend.as_deref(),
                database: database.as_deref(),
                body: &answer.body,
            };
            ignore_broken_pipe(row.write(&mut io::stdout().lock()))?;
            let status = answer.status.map(|status| status.as_u16().to_string());
            tally.count(
                status.as_deref().unwrap_or("no response"),
                row.backend,
                row.database,
                answer.took,
                answer.is_ok(),
            );
            if number < args.attempts {
                tokio::time::sleep(args.delay).await;
            }
        }
        Ok::<(), io::Error>(())
    };
    tokio::select! {
        done = all => done?,
        _ = interrupted.recv() => print_stderr("interrupted"),
    }
    if let Some(log) = &log {
        tally.stale = log.stale;
    }
    Ok(tally)
}

/// Returns the database that the proxy logged for the request that just completed.
async fn database(
    log: &mut ProxyLog,
    answer: &RequestResult,
    asked: SystemTime,
) -> io::Result<Option<String>> {
    let within = if answer.is_ok() { RECORD_WITHIN } else { RECORD_OF_FAILED_WITHIN };
    let servers = log.servers(asked, within).await?;
    Ok(if !servers.is_empty() {
        Some(servers.join(","))
    } else if answer.is_ok() {
        // The request succeeded but has no log record, perhaps because the connection is pooled.
        None
    } else {
        Some("none".to_owned())
    })
}
