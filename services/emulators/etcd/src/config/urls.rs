//! Parses the listen and advertise URLs in flags.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// Parses a comma-separated list of `http://host:port` URLs. Returns them sorted, as etcd stores
/// them.
pub(super) fn list(text: &str) -> Result<Vec<String>, String> {
    let urls = text.split(',').map(str::trim);
    let urls = urls.map(|url| parse(url).map(|_| url.to_owned()));
    let mut urls: Vec<String> = urls.collect::<Result<_, _>>()?;
    urls.sort();
    Ok(urls)
}

/// Parses listen URLs. The host must be an IP address or `localhost`, which means 127.0.0.1 as in
/// etcd 3.4.23.
pub(super) fn addresses(text: &str) -> Result<Vec<SocketAddr>, String> {
    let address = |url: &str| {
        let (host, port) = parse(url.trim())?;
        let ip: IpAddr = match host {
            "localhost" => Ipv4Addr::LOCALHOST.into(),
            host => {
                let bound = || format!("expected IP in URL for binding ({url})");
                host.parse().map_err(|_| bound())?
            }
        };
        Ok(SocketAddr::new(ip, port))
    };
    text.split(',').map(address).collect()
}

fn parse(url: &str) -> Result<(&str, u16), String> {
    let rest = match url.split_once("://") {
        Some(("http", rest)) => rest,
        Some(("https", _)) => {
            return Err(format!(
                "the etcd emulator has no TLS support; use http instead of https in {url}"
            ));
        }
        _ => return Err(format!("URL scheme must be http: {url}")),
    };
    if rest.contains('/') {
        return Err(format!("URL must not contain a path: {url}"));
    }
    let missing = || format!("URL address does not have the form \"host:port\": {url}");
    let (host, port) = rest.rsplit_once(':').ok_or_else(missing)?;
    let host = match host.strip_prefix('[') {
        Some(host) => host.strip_suffix(']').ok_or_else(missing)?,
        None => host,
    };
    match port.parse() {
        Ok(port) if !host.is_empty() => Ok((host, port)),
        _ => Err(missing()),
    }
}
