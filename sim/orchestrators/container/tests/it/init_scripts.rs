//! Skipping the init scripts of a PostgreSQL emulator that only stubs use.

use squall_host::launch::ProgramLoader;
use squall_host::{Diagnostic, Origin, ProcessSpec};

use crate::system::Setup;

const FILES: &[(&str, &str)] = &[
    ("schema.sql", "CREATE DATABASE other; DO $$ BEGIN END $$;"),
    ("role.sql", "DO $$ BEGIN CREATE ROLE \"App\"; END $$;"),
    ("typo.sql", "SELEC"),
];
const STUB: &str = "api: {image: mine/api, environment: {DATABASE_URL: 'postgres://app@db/shop'}}";

/// Returns a fake emulator that does not support `DO` in init scripts, and rejects `SELEC`.
pub(crate) fn postgres() -> ProgramLoader {
    let load = crate::common::find("postgres").unwrap();
    ProgramLoader::from(move |process: &ProcessSpec| {
        for path in process.files.list("/docker-entrypoint-initdb.d") {
            let script = process.files.read(&path)?;
            let error = |message| Diagnostic::at(Origin::new(script.shown_as.clone(), 1), message);
            if script.content.contains("DO $$") {
                return Err(error("unsupported DO").unsupported().into());
            } else if script.content.contains("SELEC") {
                return Err(error("syntax error").into());
            }
        }
        load.load(process)
    })
}

fn services(script: &str, others: &str) -> String {
    let mount = format!("./{script}:/docker-entrypoint-initdb.d/1.sql");
    format!("db: {{image: postgres, volumes: ['{mount}']}}, {others}")
}

#[test]
fn unsupported_script_is_skipped_with_a_warning_unless_postgres_is_available() {
    let (setup, services) =
        (Setup { files: FILES, ..Setup::default() }, services("schema.sql", STUB));
    let warnings = format!("{:?}", setup.compose(&services).unwrap().warnings);
    assert!(warnings.contains("are skipped") && warnings.contains("schema.sql"), "{warnings}");
    assert_eq!(setup.programs(&services), "postgres stub");
    assert_eq!(
        Setup { programs: &[("api", "stub")], ..setup.with_images() }.programs(&services),
        "run stub"
    );
}

#[test]
fn script_is_not_skipped_if_that_could_change_a_verdict() {
    let setup = Setup { files: FILES, ..Setup::default() };
    let job = format!("{STUB}, job: {{image: busybox, command: 'sh -c \"psql -h db; true\"'}}");
    for (setup, services) in [
        (setup, services("typo.sql", STUB)),
        (setup, services("role.sql", STUB)),
        (setup, services("schema.sql", &job)),
        (setup, services("schema.sql", "")),
        (Setup { programs: &[("api", "users-api")], ..setup }, services("schema.sql", STUB)),
        (Setup { programs: &[("db", "emulator")], ..setup }, services("schema.sql", STUB)),
    ] {
        let error = setup.compose(&services).unwrap_err().to_string();
        assert!(error.contains(".sql:1: "), "{services}: {error}");
    }
}
