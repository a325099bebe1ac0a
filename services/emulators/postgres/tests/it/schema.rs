//! Tests which schema features are emulated, and which require real PostgreSQL.

use crate::support::{Server, code, load, start, start_with, value};

const DIRECTORY: &str = "/docker-entrypoint-initdb.d";

async fn with_script(sql: &str) -> Server {
    start_with(&[], &[(&format!("{DIRECTORY}/init.sql"), sql)]).await
}

/// Runs a statement that must fail, and returns its SQLSTATE and message.
async fn failure(client: &tokio_postgres::Client, sql: &str) -> (String, String) {
    let error = client.simple_query(sql).await.expect_err(sql);
    let output = error.as_db_error().map(|e| e.message().to_owned());
    (code(&error), output.unwrap_or_default())
}

/// An unsupported query in an init script is skipped and reported.
#[tokio::test]
async fn unsupported_query_in_init_script_is_skipped() {
    let server = with_script(
        "CREATE TABLE t (a bpchar(1), b pg_catalog.bpchar(2));
        INSERT INTO t VALUES ('x', 'y');
        SELECT pg_database_size('postgres');
        INSERT INTO t VALUES ('z', 'z')",
    )
    .await;
    let output = server.log.containing("init.sql:3: this query was skipped");
    let names = output.iter().any(|output| output.contains("pg_database_size"));
    assert!(names, "{}", server.log.text());
    let client = server.connect().await;
    assert_eq!(value(&client, "SELECT count(*) FROM t").await, "2");
    for sql in ["CREATE TYPE mood AS ENUM ('ok')", "SELECT * FROM pg_locks"] {
        assert_eq!(failure(&client, sql).await.0, "0A000", "{sql}");
    }
    let why = "the emulator rejected a statement";
    assert!(server.log.has(why), "{}", server.log.text());
}

/// Dropping a table must not drop another table's sequence whose name has the same prefix.
#[tokio::test]
async fn drop_table_drops_only_its_own_sequences() {
    let server = start(&[]).await;
    let client = server.connect().await;
    let made = "CREATE TABLE item (id serial, a int); CREATE TABLE item_price (id serial, a int);
        INSERT INTO item (a) VALUES (1); INSERT INTO item_price (a) VALUES (1)";
    client.batch_execute(made).await.unwrap();
    for (sql, id) in [
        ("INSERT INTO item_price (a) VALUES (1) RETURNING id", "2"),
        ("INSERT INTO item (a) VALUES (1) RETURNING id", "2"),
        ("DROP TABLE item; INSERT INTO item_price (a) VALUES (1) RETURNING id", "3"),
    ] {
        assert_eq!(value(&client, sql).await, id, "{sql}");
    }
}

/// Errors for unsupported statements must be marked as such, to distinguish them from invalid SQL.
#[test]
fn unsupported_statement_is_reported_with_its_line() {
    let path = format!("{DIRECTORY}/init.sql");
    for (statement, named) in [
        ("CREATE TYPE mood AS ENUM ('ok')", "CREATE TYPE"),
        ("CREATE OR REPLACE FUNCTION f() RETURNS int AS '' LANGUAGE sql", "CREATE FUNCTION"),
        ("CREATE TRIGGER a AFTER INSERT ON t EXECUTE FUNCTION f()", "CREATE TRIGGER"),
        ("CREATE EXTENSION IF NOT EXISTS postgis", "extension postgis"),
        ("DO $$ BEGIN NULL; END $$", "DO"),
        ("CREATE TABLE days (d date) PARTITION BY RANGE (d)", "partitions"),
        ("CREATE TABLE places (id int, spot point)", "the type point"),
        ("ALTER TYPE mood ADD VALUE 'bad'", "ALTER TYPE"),
        ("CREATE INDEX ON t USING gin (a)", "an index of this kind"),
        ("ALTER TABLE t ADD COLUMN b int", "ALTER TABLE"),
        ("CREATE VIEW v AS SELECT a FROM t", "CREATE VIEW"),
        ("CREATE SCHEMA app", "CREATE SCHEMA"),
        ("SET search_path TO app", "search_path"),
        ("INSERT INTO t SELECT t.a FROM t, t AS u FOR UPDATE", "FOR UPDATE"),
        ("COPY t FROM stdin;\nit's\t1\n\\.\nSELECT 1", "COPY"),
        ("\\i more.sql\nSELECT 1", "\\i"),
    ] {
        let script = format!("DROP TYPE IF EXISTS mood;\nCREATE TABLE t (a int);\n{statement};");
        let error = crate::support::load_errors(&[(&path, &script)]);
        assert!(error.all_unsupported(), "{statement}: {error}");
        let output = error.to_string();
        assert!(output.contains("init.sql:3") && output.contains(named), "{output}");
    }
}

#[tokio::test]
async fn foreign_key_protects_referenced_table() {
    let server = start(&[]).await;
    let client = server.connect().await;
    let made = "CREATE TABLE p (id int PRIMARY KEY); CREATE TABLE c (p int REFERENCES p ON DELETE RESTRICT);
        INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)";
    client.batch_execute(made).await.unwrap();
    for (sql, expected) in [
        ("DROP TABLE p", "2BP01"),
        ("DROP TABLE p CASCADE", "0A000"),
        ("TRUNCATE p", "0A000"),
        ("DELETE FROM p", "23503"),
        ("INSERT INTO c VALUES (2)", "23503"),
        ("CREATE TABLE d (p text REFERENCES p)", "42804"),
    ] {
        assert_eq!(failure(&client, sql).await.0, expected, "{sql}");
    }
    client.batch_execute("TRUNCATE p, c; DROP TABLE p, c").await.unwrap();
}

/// Init script errors that would make the official image exit are reported when the configuration
/// is loaded.
#[test]
fn init_script_errors_are_reported_at_load() {
    let path = format!("{DIRECTORY}/init.sql");
    for (script, expected) in [
        (
            "CREATE TABLE t (a int);\nCREATE TABEL u (a int);",
            "init.sql:2: Squall's PostgreSQL cannot parse this statement at or near \"TABEL\"",
        ),
        ("\\echo hello\n\n\\copy t FROM 'x'", "init.sql:3: psql's command \\copy"),
    ] {
        let error = crate::support::load_errors(&[(&path, script)]).to_string();
        assert!(error.contains(expected), "{error}");
    }
    // Other meta-commands are parsed and ignored.
    drop(load(&[], &[], &[(&path, "\\set x 1\n\\pset pager off\nSELECT 1;\n-- don't\n")]));
}
