//! The TLS handshake of the API server. It offers no ALPN, so clients use HTTP/1.1.

use std::sync::Arc;

use squall_host::net::TcpStream;
use squall_host::output::StandardOutput;
use squall_kubernetes::api_server::credentials::{SERVER_CERTIFICATE_DER, SERVER_KEY_DER};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::PrivateKeyDer;
use tokio_rustls::rustls::server::NoServerSessionStorage;
use tokio_rustls::rustls::{Error, ServerConfig, crypto};
use tokio_rustls::server::TlsStream;

/// Returns `None` if the handshake fails.
pub(super) async fn accept(
    stream: TcpStream,
    out: &StandardOutput,
) -> Option<TlsStream<TcpStream>> {
    let report = |error| out.report_unsupported(&format!("cannot configure TLS: {error}"));
    let config = config().map_err(report).ok()?;
    TlsAcceptor::from(Arc::new(config)).accept(stream).await.ok()
}

fn config() -> Result<ServerConfig, Error> {
    #[allow(deprecated, reason = "a simulation needs no post-quantum key exchange")]
    let provider = crypto::ring::default_provider();
    let key = PrivateKeyDer::Pkcs8(SERVER_KEY_DER.into());
    let mut config = ServerConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![SERVER_CERTIFICATE_DER.into()], key)?;
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(config)
}
