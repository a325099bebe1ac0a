//! `squall-service SERVICE`: runs one service of this workspace on the local machine.

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use squall_host::Host;
use squall_service::BuiltinProgram;
use squall_service::process::{self, EXIT_BAD_INPUT};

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
    process::log_to_stderr();
    match arguments.command {
        Command::List => list(),
        Command::Exec { command } => run(process::exec(&command)),
        Command::Service(words) => {
            let (name, args) = words.split_first().map_or(("", &[][..]), |(n, a)| (n, a));
            match squall_service::programs().remove(name) {
                Some(program) if args.iter().any(|arg| arg == "--help") => help(program),
                Some(program) => run(process::serve(program.name, program.load, args)),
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

fn run(work: impl Future<Output = u8>) -> ExitCode {
    match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime.block_on(work).into(),
        Err(error) => {
            eprintln!("cannot start the runtime: {error}");
            ExitCode::FAILURE
        }
    }
}
