//! Tests `FOR UPDATE` and `FOR SHARE` with the same sessions on the emulator and on PostgreSQL.

use tokio_postgres::{Client, NoTls};

use crate::locks::{blocks_until, end};
use crate::support::{code, rows, start, value};

#[tokio::test]
async fn on_the_emulator() {
    let server = start(&[]).await;
    check(&server.connect().await, &server.connect().await).await;
}

#[tokio::test]
#[ignore = "needs a PostgreSQL server at SQUALL_PG"]
async fn on_real_postgres() {
    let url = format!("postgres://postgres@{}", std::env::var("SQUALL_PG").unwrap());
    let connect = async || {
        let (client, connection) = tokio_postgres::connect(&url, NoTls).await.unwrap();
        tokio::spawn(connection);
        client
    };
    check(&connect().await, &connect().await).await;
}

async fn check(one: &Client, two: &Client) {
    end(one, "CREATE TABLE jobs (id int PRIMARY KEY, n int); INSERT INTO jobs VALUES (1, 30), (2, 20), (3, 10)").await;
    let ids = async |client, sql| {
        rows(client, sql).await.into_iter().flatten().flatten().collect::<Vec<_>>().join(" ")
    };
    let error = async |client: &Client, sql| {
        let error = client.batch_execute(sql).await.unwrap_err();
        end(client, "ROLLBACK").await;
        format!("{} {}", code(&error), error.as_db_error().unwrap().message())
    };
    let free = "SELECT id FROM jobs ORDER BY id FOR UPDATE SKIP LOCKED";

    // A blocked query returns the row version that the other transaction committed.
    end(one, "BEGIN; SELECT n FROM jobs WHERE id = 1 FOR UPDATE").await;
    let waiting = two.query_one("SELECT n FROM jobs AS j WHERE id = $1 FOR UPDATE OF j", &[&1]);
    let row = blocks_until(waiting, async || {
        end(one, "UPDATE jobs SET n = 31 WHERE id = 1; COMMIT").await
    });
    assert_eq!(row.await.unwrap().get::<_, i32>(0), 31);

    // Only the rows within the limit are locked, and they block writers but not readers.
    end(one, "BEGIN").await;
    assert_eq!(ids(one, "SELECT id FROM jobs ORDER BY n LIMIT 1 FOR UPDATE").await, "3");
    assert_eq!(ids(two, free).await, "1 2");
    assert_eq!(value(two, "SELECT n FROM jobs WHERE id = 3").await, "10");
    assert_eq!(
        error(two, "SELECT 1 FROM jobs FOR SHARE NOWAIT").await,
        "55P03 could not obtain lock on row in relation \"jobs\""
    );
    let updated =
        blocks_until(two.execute("UPDATE jobs SET n = 11 WHERE id = 3", &[]), async || {
            end(one, "ROLLBACK").await
        });
    assert_eq!(updated.await.unwrap(), 1);

    // The rows that a sole writer has changed are locked too.
    let claim = "UPDATE jobs SET n = n + 100 WHERE id = (SELECT id FROM jobs ORDER BY n LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id";
    end(one, "BEGIN; UPDATE jobs SET n = 12 WHERE id = 3").await;
    assert_eq!(ids(two, free).await, "1 2");
    assert_eq!(ids(two, claim).await, "2");
    let waiting = two.query_one(
        "DELETE FROM jobs WHERE id IN (SELECT id FROM jobs WHERE id = 3 FOR UPDATE) RETURNING n",
        &[],
    );
    let row = blocks_until(waiting, async || end(one, "COMMIT").await);
    assert_eq!(row.await.unwrap().get::<_, i32>(0), 12);

    // Shared locks do not conflict with each other. Skipped rows of an offset are locked.
    end(one, "BEGIN; SELECT id FROM jobs ORDER BY id LIMIT 1 OFFSET 1 FOR SHARE").await;
    assert_eq!(ids(two, "SELECT id FROM jobs ORDER BY id FOR SHARE NOWAIT").await, "1 2");
    assert_eq!(ids(two, free).await, "");
    end(one, "COMMIT").await;

    for (sql, expected) in [
        (
            "SELECT count(*) FROM jobs FOR UPDATE",
            "0A000 FOR UPDATE is not allowed with aggregate functions",
        ),
        (
            "SELECT DISTINCT n FROM jobs FOR SHARE",
            "0A000 FOR SHARE is not allowed with DISTINCT clause",
        ),
        (
            "SELECT n FROM jobs FOR UPDATE OF j",
            "42P01 relation \"j\" in FOR UPDATE clause not found in FROM clause",
        ),
    ] {
        assert_eq!(error(one, sql).await, expected);
    }

    // A blocked query does not return the rows that were inserted meanwhile.
    let last = "SELECT id FROM jobs ORDER BY id DESC LIMIT 1 FOR UPDATE";
    end(one, &format!("BEGIN; {last}; INSERT INTO jobs VALUES (9, 0)")).await;
    let row = blocks_until(two.query_one(last, &[]), async || end(one, "COMMIT").await);
    assert_eq!(row.await.unwrap().get::<_, i32>(0), 2);
    assert_eq!(ids(two, last).await, "9");
    end(one, "DROP TABLE jobs").await;
}
