//! How pods find the API server, verify it, and authenticate to it.
//!
//! The certificates are fixed and protect nothing, because they are used only inside simulations.
//! They are valid from 1970 to 9999, so clock faults do not invalidate them. The server's has a
//! P-256 key, and covers [`SERVICE_ADDRESS`] and the short forms of [`SERVICE_NAME`].

use std::net::{Ipv4Addr, SocketAddrV4};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};

use crate::plan::ServiceAccountName;

/// The name by which scenarios and reports refer to the API server's host.
pub const HOST_NAME: &str = "kube-apiserver";
pub const SERVICE_NAME: &str = "kubernetes.default.svc.cluster.local";
pub const SERVICE_ADDRESS: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(10, 43, 0, 1), 443);
pub const SERVER_CERTIFICATE_DER: &[u8] = include_bytes!("server-certificate.der");
/// The server's key, in PKCS #8.
pub const SERVER_KEY_DER: &[u8] = include_bytes!("server-key.der");

pub(crate) const CA_CERTIFICATE_PEM: &str = include_str!("ca.crt");
/// The directory in which a container finds its token, its namespace and the CA certificate.
pub(crate) const MOUNT_PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// Returns the token of a service account: a JSON Web Token without a valid signature.
pub fn token(account: &ServiceAccountName) -> String {
    let ServiceAccountName { namespace, name } = account;
    let claims = json!({
        "iss": format!("https://{SERVICE_NAME}"),
        "sub": account.user(),
        "kubernetes.io": { "namespace": namespace, "serviceaccount": { "name": name } },
    });
    let parts = [json!({ "alg": "RS256" }).to_string(), claims.to_string(), "unsigned".to_owned()];
    parts.map(|part| URL_SAFE_NO_PAD.encode(part)).join(".")
}

/// Returns the account whose token is in an `Authorization` header.
pub fn authenticate(authorization: &str) -> Option<ServiceAccountName> {
    let (scheme, given) = authorization.split_once(' ')?;
    let claims = URL_SAFE_NO_PAD.decode(given.split('.').nth(1)?).ok()?;
    let claims: Value = serde_json::from_slice(&claims).ok()?;
    let claims = &claims["kubernetes.io"];
    let account = ServiceAccountName {
        namespace: claims["namespace"].as_str()?.to_owned(),
        name: claims["serviceaccount"]["name"].as_str()?.to_owned(),
    };
    (scheme.eq_ignore_ascii_case("bearer") && token(&account) == given).then_some(account)
}
