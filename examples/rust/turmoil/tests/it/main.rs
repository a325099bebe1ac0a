//! Partitions the shop from its database for 2 s, using turmoil's network and Squall's emulators.
#![allow(clippy::unwrap_used)]

use std::time::Duration;

use squall_turmoil::HostProgram;
use tokio::time::sleep;
use turmoil::net::TcpStream;
use turmoil_example::{etcd, postgres, sell};

#[derive(Debug, PartialEq)]
struct Outcome {
    /// Number of orders stored during the partition.
    meanwhile: i64,
    /// All stored orders, as (ID, price).
    orders: Vec<(i32, i32)>,
    /// Simulated time at which the shop had caught up after the partition.
    caught_up: Duration,
}

fn simulate(seed: u64) -> Outcome {
    let db = HostProgram::new(squall_postgres::load).env("POSTGRES_PASSWORD", "secret");
    let urls =
        ["--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://etcd:2379"];
    let member = HostProgram::new(squall_etcd::load).args(urls);

    let mut sim = turmoil::Builder::new()
        .rng_seed(seed)
        .max_message_latency(Duration::from_millis(10))
        .simulation_duration(Duration::from_secs(20))
        .build();
    sim.host("db", db.software());
    sim.host("etcd", member.software());
    sim.host("shop", || async {
        sell(TcpStream::connect).await;
        Ok(())
    });

    let (sender, receiver) = std::sync::mpsc::channel();
    sim.client("owner", async move {
        let db = loop {
            match postgres(&TcpStream::connect).await {
                Ok(db) => break db,
                Err(_) => sleep(Duration::from_millis(100)).await,
            }
        };
        db.batch_execute("CREATE TABLE orders (id int PRIMARY KEY, price int)").await?;
        let mut etcd = etcd(TcpStream::connect).await.unwrap();
        etcd.put("price", "10", None).await?;
        let sold = async || {
            let row = db.query_one("SELECT count(*) FROM orders", &[]).await;
            row.unwrap().get::<_, i64>(0)
        };
        let until_sold = async |orders| {
            while sold().await < orders {
                sleep(Duration::from_millis(10)).await;
            }
            turmoil::sim_elapsed().unwrap()
        };

        until_sold(10).await;
        turmoil::partition("shop", "db");
        let before = sold().await;
        etcd.put("price", "12", None).await?;
        sleep(Duration::from_secs(2)).await;
        let meanwhile = sold().await - before;
        turmoil::repair("shop", "db");
        let caught_up = until_sold(40).await;

        let rows = db.query("SELECT id, price FROM orders ORDER BY id", &[]);
        let orders = rows.await?.into_iter().map(|row| (row.get(0), row.get(1)));
        let orders = orders.collect();
        sender.send(Outcome { meanwhile, orders, caught_up })?;
        Ok(())
    });
    sim.run().unwrap();
    receiver.recv().unwrap()
}

#[test]
fn no_order_is_lost_during_database_partition() {
    let outcome = simulate(7);
    assert_eq!(outcome.meanwhile, 0);
    let orders = &outcome.orders;
    let expected: Vec<i32> = (1..=orders.len() as i32).collect();
    let ids: Vec<i32> = orders.iter().map(|order| order.0).collect();
    assert_eq!(ids, expected);
    assert_eq!((orders[0].1, orders[39].1), (10, 12));

    assert_eq!(outcome, simulate(7), "the same seed must give the same outcome");
    assert_ne!(outcome.caught_up, simulate(8).caught_up);
}
