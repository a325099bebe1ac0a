//! `squall-service SERVICE`: runs one service of this workspace on the local machine.

use std::io::Write as _;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use futures::future::select_all;
use squall_host::launch::{chain, status};
use squall_host::{Files, Host, ProcessSpec, Shutdown, Trigger};
use squall_service::BuiltinProgram;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Exit status for invalid arguments or input, shared by all binaries of this workspace.
const EXIT_BAD_INPUT: u8 = 254;

const EXAMPLES: &str = "\
Examples:
  squall-service list
  squall-service nginx -c /etc/nginx/nginx.conf
  squall-service haproxy -f /usr/local/etc/haproxy/haproxy.cfg
  POSTGRES_PASSWORD=secret squall-service postgres
  DB_HOST=localhost BACKEND_ID=backend1 squall-service users-api
  squall-service exec curl -f http://localhost:8080/health

Logs go to stderr; RUST_LOG sets their level (default: info). SIGTERM, SIGINT and SIGQUIT stop
gracefully; a second signal exits at once. Exit status: 0 after a graceful stop, 1 when the service
fails, 254 when its arguments or files are invalid.";

/// Runs one service of this workspace.
#[derive(Debug, Parser)]
#[command(name = "squall-service", version, after_help = EXAMPLES, disable_help_subcommand = true)]
#[command(
    override_usage = "squall-service SERVICE [ARGS]...\n       squall-service list\n       squall-service exec COMMAND [ARGS]..."
)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List the services
    List,
    /// Run an emulated command: curl, wget, nc, pg_isready, etcdctl, sh -c
    Exec {
        /// The command and its arguments
        #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<String>,
    },
    /// A service and its arguments
    #[command(external_subcommand)]
    Service(Vec<String>),
}

fn main() -> ExitCode {
    let arguments = match Arguments::try_parse() {
        Ok(arguments) => arguments,
        Err(error) => {
            let bad = error.use_stderr();
            // A closed pipe must not change the exit status.
            let _ = error.print();
            return ExitCode::from(if bad { EXIT_BAD_INPUT } else { 0 });
        }
    };
    log_to_stderr();
    match arguments.command {
        Command::List => list(),
        Command::Exec { command } => exec(&command),
        Command::Service(words) => {
            let (name, args) = words.split_first().map_or(("", &[][..]), |(n, a)| (n, a));
            match squall_service::programs().remove(name) {
                Some(program) if args.iter().any(|arg| arg == "--help") => help(program),
                Some(program) => serve(program, args),
                None => {
                    eprintln!("unknown service `{name}`: see `squall-service list`");
                    ExitCode::from(EXIT_BAD_INPUT)
                }
            }
        }
    }
}

fn help(program: BuiltinProgram) -> ExitCode {
    let out = Host::real().out;
    out.line(&format!("{}: {}", program.name, program.description));
    out.line("");
    out.line(program.usage);
    ExitCode::SUCCESS
}

fn list() -> ExitCode {
    let out = Host::real().out;
    for program in squall_service::programs().values() {
        out.line(&format!("{:<12} {}", program.name, program.description));
    }
    ExitCode::SUCCESS
}

fn exec(command: &[String]) -> ExitCode {
    run(async {
        let host = Host::real();
        let done = squall_service::exec(&host, &environment(), command).await;
        // A closed pipe must not change the status.
        let mut out = std::io::stdout().lock();
        let _ = out.write_all(done.stdout.as_bytes()).and_then(|()| out.flush());
        eprint!("{}", done.stderr);
        ExitCode::from(u8::try_from(done.status).unwrap_or(1))
    })
}

fn serve(program: BuiltinProgram, args: &[String]) -> ExitCode {
    let launch = ProcessSpec {
        args: args.to_vec(),
        env: environment(),
        files: Files::real(),
        ..ProcessSpec::default()
    };
    let loaded = match (program.load)(&launch) {
        Ok(loaded) => loaded,
        Err(diagnostics) => {
            eprintln!("{diagnostics}");
            return ExitCode::from(EXIT_BAD_INPUT);
        }
    };
    run(async {
        let (trigger, shutdown) = Shutdown::new();
        if let Err(error) = on_signals(trigger) {
            eprintln!("cannot listen for signals: {error}");
            return ExitCode::FAILURE;
        }
        match loaded.start(Host::real(), shutdown).await {
            Ok(()) => ExitCode::SUCCESS,
            Err(error) => {
                let output = chain(&*error);
                if !output.is_empty() {
                    eprintln!("{}: {output}", program.name);
                }
                ExitCode::from(u8::try_from(status(&*error)).unwrap_or(1))
            }
        }
    })
}

fn run(work: impl Future<Output = ExitCode>) -> ExitCode {
    match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime.block_on(work),
        Err(error) => {
            eprintln!("cannot start the runtime: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Returns the environment variables, skipping non-UTF-8 ones, which no service uses.
fn environment() -> std::collections::BTreeMap<String, String> {
    std::env::vars_os()
        .filter_map(|(key, value)| Some((key.into_string().ok()?, value.into_string().ok()?)))
        .collect()
}

fn log_to_stderr() {
    use tracing_subscriber::EnvFilter;
    let filter =
        EnvFilter::builder().with_default_directive(tracing::Level::INFO.into()).from_env_lossy();
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .with_ansi(std::io::IsTerminal::is_terminal(&std::io::stderr()))
        .init();
}

/// Installs signal handlers: the first signal requests a graceful shutdown, the second exits.
fn on_signals(trigger: Trigger) -> std::io::Result<()> {
    let kinds = [SignalKind::terminate(), SignalKind::interrupt(), SignalKind::quit()];
    let signals: std::io::Result<Vec<Signal>> = kinds.into_iter().map(signal).collect();
    let mut signals = signals?;
    tokio::spawn(async move {
        any(&mut signals).await;
        trigger.request();
        any(&mut signals).await;
        std::process::exit(1);
    });
    Ok(())
}

async fn any(signals: &mut [Signal]) {
    select_all(signals.iter_mut().map(|signal| Box::pin(signal.recv()))).await;
}
