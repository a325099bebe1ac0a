//! TLS for `https://` URLs. Certificates are not verified, because test systems use self-signed
//! ones.
//!
//! The handshake takes its entropy and time from the operating system, which the engine intercepts,
//! so it is deterministic in a simulation.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use squall_host::net::{
    DriverStream, KeepaliveSettings, Net, NetDriver, TcpListener, TcpStream, UdpSocket,
};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::client::Resumption;
use tokio_rustls::rustls::client::danger::{
    HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier,
};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::{ClientConfig, DigitallySignedStruct, Error, SignatureScheme, crypto};

use crate::client::call::HandshakeError;

/// Returns a network whose connections perform a TLS handshake with the server `host`.
pub(super) fn with_tls(net: Net, host: &str) -> Result<Net, HandshakeError> {
    let name = ServerName::try_from(host.to_owned());
    let name = name.map_err(|error| HandshakeError(error.to_string()))?;
    #[allow(deprecated, reason = "test clients need no post-quantum key exchange")]
    let provider = crypto::ring::default_provider();
    let verifier = AnyCertificate(provider.signature_verification_algorithms.supported_schemes());
    let mut config = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| HandshakeError(error.to_string()))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    // The users of a client share this configuration, but must not share sessions.
    config.resumption = Resumption::disabled();
    Ok(Net::new(TlsNet { net, name, connector: Arc::new(config).into() }))
}

#[derive(Clone)]
struct TlsNet {
    net: Net,
    name: ServerName<'static>,
    connector: TlsConnector,
}

impl NetDriver for TlsNet {
    fn listen(&self, _: SocketAddr, _: u32) -> io::Result<TcpListener> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn connect(&self, address: SocketAddr) -> BoxFuture<'static, io::Result<TcpStream>> {
        let Self { net, name, connector } = self.clone();
        Box::pin(async move {
            match connector.connect(name, net.connect(address).await?).await {
                Ok(stream) => Ok(TcpStream::from_driver(TlsStream(stream))),
                Err(error) => Err(io::Error::other(HandshakeError(error.to_string()))),
            }
        })
    }

    fn udp(&self, address: SocketAddr) -> io::Result<UdpSocket> {
        self.net.udp(address)
    }

    fn resolve(&self, name: &str) -> BoxFuture<'static, io::Result<Vec<IpAddr>>> {
        let (net, name) = (self.net.clone(), name.to_owned());
        Box::pin(async move { net.resolve(&name).await })
    }

    fn nameservers(&self) -> Vec<SocketAddr> {
        self.net.nameservers()
    }
}

struct TlsStream(tokio_rustls::client::TlsStream<TcpStream>);

impl AsyncRead for TlsStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buf)
    }
}

impl AsyncWrite for TlsStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}

impl DriverStream for TlsStream {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.get_ref().0.local_addr()
    }

    fn peer_addr(&self) -> io::Result<SocketAddr> {
        self.0.get_ref().0.peer_addr()
    }

    fn set_reset_on_drop(&mut self) {
        self.0.get_mut().0.set_reset_on_drop();
    }

    fn set_keepalive(&self, keepalive: KeepaliveSettings) -> io::Result<()> {
        self.0.get_ref().0.set_keepalive(keepalive)
    }

    fn set_user_timeout(&self, timeout: Duration) -> io::Result<()> {
        self.0.get_ref().0.set_user_timeout(timeout)
    }
}

/// Accepts any certificate, and offers these signature schemes.
#[derive(Debug)]
struct AnyCertificate(Vec<SignatureScheme>);

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.clone()
    }
}
