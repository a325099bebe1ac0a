//! A shop that places an order every 100 ms. The price is in etcd, and the orders are in
//! PostgreSQL.
//!
//! It depends on neither turmoil nor Squall. As turmoil requires, the caller supplies the connect
//! function: tokio's `TcpStream::connect` in production, and turmoil's in tests.

use std::error::Error;
use std::io;
use std::time::Duration;

use etcd_client::{Channel, Client as Etcd};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{interval, timeout};
use tokio_postgres::{Client as Postgres, NoTls};
use tonic::transport::{Endpoint, Uri};

/// Timeout after which an order is retried on new connections. Without a timeout, one lost packet
/// would block the client: turmoil does not retransmit, and real TCP can take minutes to report a
/// partition.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(500);

pub type BoxError = Box<dyn Error + Send + Sync>;

/// Places orders indefinitely, retrying each until it is stored. `dial` connects to `HOST:PORT`.
pub async fn sell<D, F, S>(dial: D)
where
    D: Fn(&'static str) -> F + Clone + Send + 'static,
    F: Future<Output = io::Result<S>> + Send + 'static,
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let mut customers = interval(Duration::from_millis(100));
    let mut connections = None;
    for order in 1.. {
        customers.tick().await;
        loop {
            let storing = async {
                let (etcd, postgres) = match connections.take() {
                    Some(connected) => connected,
                    None => (etcd(dial.clone()).await?, postgres(&dial).await?),
                };
                let kept = store(etcd, postgres, order).await?;
                Ok::<_, BoxError>(kept)
            };
            if let Ok(Ok(kept)) = timeout(REQUEST_TIMEOUT, storing).await {
                connections = Some(kept);
                break;
            }
            customers.tick().await;
        }
    }
}

/// Stores an order at the current price. The insert is idempotent, because an earlier attempt that
/// timed out may have succeeded.
async fn store(
    mut etcd: Etcd,
    postgres: Postgres,
    order: i32,
) -> Result<(Etcd, Postgres), BoxError> {
    let answer = etcd.get("price", None).await?;
    let price = answer.kvs().first().ok_or("there is no price")?;
    let price: i32 = price.value_str()?.parse()?;
    let insert = "INSERT INTO orders VALUES ($1, $2) ON CONFLICT DO NOTHING";
    postgres.execute(insert, &[&order, &price]).await?;
    Ok((etcd, postgres))
}

pub async fn postgres<D, F, S>(dial: &D) -> Result<Postgres, BoxError>
where
    D: Fn(&'static str) -> F,
    F: Future<Output = io::Result<S>>,
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let login: tokio_postgres::Config = "user=postgres password=secret".parse()?;
    let stream = dial("db:5432").await?;
    let (client, connection) = login.connect_raw(stream, NoTls).await?;
    tokio::spawn(connection);
    Ok(client)
}

pub async fn etcd<D, F, S>(dial: D) -> Result<Etcd, BoxError>
where
    D: Fn(&'static str) -> F + Send + 'static,
    F: Future<Output = io::Result<S>> + Send + 'static,
    S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let connector = tower::service_fn(move |_: Uri| {
        let stream = dial("etcd:2379");
        async { stream.await.map(TokioIo::new) }
    });
    let member = Endpoint::from_static("http://etcd:2379");
    let channel = member.connect_with_connector(connector).await?;
    Ok(Etcd::from_channel(Channel::Tonic(channel), None).await?)
}
