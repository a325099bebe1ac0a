//! Runs the kubelet's HTTPS probes, because the emulated `curl` supports only plain HTTP.

use squall_host::Host;
use squall_runner::client::tls_net;

/// Moves TLS from a probe's URL to the network of its host. Other probes are not changed.
pub(super) fn prepare(host: &mut Host, command: &mut [String]) {
    let Some(url) = command.last_mut() else { return };
    let Some(rest) = url.strip_prefix("https://") else { return };
    match tls_net(host.net.clone(), rest.split(':').next().unwrap_or_default()) {
        Ok(net) => host.net = net,
        Err(reason) => host.out.report_unsupported(&format!("cannot run an HTTPS probe: {reason}")),
    }
    *url = format!("http://{rest}");
}
