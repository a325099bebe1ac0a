//! Tests the PostgreSQL and HTTP client libraries over a simulated host's network.

use squall::{Host, Test, millis, secs};
use squall_clients::{postgres, reqwest};
use tokio_postgres::{Config, NoTls};

use crate::library::hello;

#[test]
fn postgres_client_honours_all_url_parameters() {
    let mut test = Test::new("dialing");
    test.use_implementation("db", "emulator");
    test.image("db", "postgres:16").env("POSTGRES_PASSWORD", "secret");
    let results = test.workload("dialer", async |host: Host| {
        // The first host does not exist; the second does.
        let url =
            "postgres://postgres:secret@missing,db/postgres?connect_timeout=1&keepalives_idle=5";
        let query = async |more: &str| {
            let config: Config = format!("{url}{more}").parse().unwrap();
            let (client, connection) = postgres::connect(&host.net, &config, NoTls).await?;
            tokio::spawn(connection);
            let row = client.query_one("SELECT 40 + $1::int", &[&2]).await?;
            Ok::<i32, tokio_postgres::Error>(row.get(0))
        };
        tokio::time::sleep(secs(20)).await;
        [
            query("").await,
            query("&target_session_attrs=read-write").await,
            query("&target_session_attrs=read-only").await,
        ]
        .map(|result| result.map_err(|error| squall_host::launch::chain(&error)))
    });
    test.check("as in the URL", move |run| {
        let [any, writes, reads] = run.output(&results);
        assert_eq!((any, writes), (&Ok(42), &Ok(42)));
        let refused = reads.as_ref().unwrap_err();
        assert!(refused.contains("database is not read only"), "{refused}");
    });
    test.seeds(1).run();
}

#[test]
fn http_client_has_the_reqwest_api() {
    let mut test = hello();
    let results = test.workload("caller", async |host: Host| {
        let client = reqwest::Client::new(&host.net).timeout(secs(2));
        let by: std::collections::BTreeMap<String, String> = client
            .get("http://api/")
            .header("accept", "application/json")
            .send()
            .await
            .unwrap()
            .json()
            .await
            .unwrap();
        let text = client.get("http://api/greeting").send().await.unwrap();
        let rejected = client.post("http://api/").json(&[1, 2]).send().await.unwrap();
        let missing = client.get("http://missing/").timeout(millis(500)).send();
        (
            by.contains_key("by"),
            text.text().await.unwrap(),
            rejected.error_for_status().err().unwrap().to_string(),
            missing.await.err().unwrap().is_connect(),
        )
    });
    test.check("the responses are as expected", move |run| {
        let (by, text, rejected, is_connect) = run.output(&results);
        assert!(*by && text == "hi" && *is_connect);
        assert_eq!(rejected, "http://api/: 405 Method Not Allowed");
    });
    test.seeds(0..2).run();
}
