//! Finds and signals the processes of pods and nodes that run on the local machine.

use std::collections::BTreeSet;
use std::fs;

use rustix::process::{Pid, Signal, kill_process};

/// Process names of kubelets.
const KUBELETS: [&str; 3] = ["kubelet", "k3s-server", "k3s-agent"];
const API_SERVERS: [&str; 2] = ["kube-apiserver", "k3s-server"];

/// Returns the reason if pod processes are not accessible locally.
pub(crate) fn missing() -> Option<&'static str> {
    if !rustix::process::geteuid().is_root() {
        return Some("run squall as root: pod processes belong to other users");
    }
    (running(&KUBELETS).next().is_none())
        .then_some("the nodes must run on this machine, as with kind and k3d")
}

/// Returns the pid of a node's kubelet. The node name is the hostname unless a flag overrides it.
pub(crate) fn kubelet(node: &str) -> Option<i32> {
    running(&KUBELETS).find(|pid| {
        let args = read(*pid, "cmdline");
        match flag_value(&args, &["--hostname-override", "--node-name"]) {
            Some(name) => name == node,
            None => host_name(*pid).as_deref() == Some(node),
        }
    })
}

/// Returns the container runtime sockets of the kubelets on this machine.
pub(crate) fn runtime_sockets() -> BTreeSet<String> {
    all().filter_map(|pid| runtime_socket(&read(pid, "cmdline"))).collect()
}

fn runtime_socket(args: &str) -> Option<String> {
    let endpoint = flag_value(args, &["--container-runtime-endpoint"])?;
    Some(endpoint.trim_start_matches("unix://").to_owned())
}

/// Returns the value of the first of `flags` in a NUL-separated command line.
fn flag_value<'a>(args: &'a str, flags: &[&str]) -> Option<&'a str> {
    args.split(['\0', '=']).skip_while(|word| !flags.contains(word)).nth(1)
}

/// Returns a file in `/proc/PID`, or an empty string if the process has exited.
fn read(pid: i32, file: &str) -> String {
    String::from_utf8_lossy(&fs::read(format!("/proc/{pid}/{file}")).unwrap_or_default())
        .into_owned()
}

fn host_name(pid: i32) -> Option<String> {
    let words = ["nsenter", "--uts", "--target", &pid.to_string(), "uname", "--nodename"];
    Some(squall_subprocess::run(&words, "").ok()?.trim().to_owned())
}

/// Returns true if an API server runs on the same node as `kubelet`.
pub(crate) fn has_api_server(kubelet: i32) -> bool {
    let network = |pid: i32| fs::read_link(format!("/proc/{pid}/ns/net")).ok();
    running(&API_SERVERS).any(|pid| network(pid) == network(kubelet))
}

/// Returns true if a process is stopped by SIGSTOP.
pub(crate) fn is_stopped(pid: i32) -> bool {
    read(pid, "stat").rsplit_once(") ").is_some_and(|(_, state)| state.starts_with('T'))
}

fn running(names: &[&str]) -> impl Iterator<Item = i32> {
    all().filter(|pid| names.contains(&read(*pid, "comm").trim()))
}

/// Sends a signal to all processes of a container id or pod uid. Returns true if there were any.
pub(crate) fn signal(id: &str, signal: Signal) -> bool {
    in_cgroup(id).map(|pid| send(pid, signal)).count() > 0
}

pub(crate) fn send(pid: i32, signal: Signal) {
    // The process may have just exited.
    let _ = Pid::from_raw(pid).map(|pid| kill_process(pid, signal));
}

/// Returns the pid of any process in a container.
pub(crate) fn first(container: &str) -> Option<i32> {
    in_cgroup(container).next()
}

/// Returns the pid of the process in a container that started first: its main process.
pub(crate) fn oldest(container: &str) -> Option<i32> {
    let processes = in_cgroup(container).filter_map(|pid| {
        let start: u64 = read(pid, "stat").rsplit_once(") ")?.1.split(' ').nth(19)?.parse().ok()?;
        Some((start, pid))
    });
    processes.min().map(|(_, pid)| pid)
}

fn in_cgroup(id: &str) -> impl Iterator<Item = i32> {
    // systemd cgroup names use `_` instead of `-`.
    all().filter(move |pid| !id.is_empty() && read(*pid, "cgroup").replace('_', "-").contains(id))
}

fn all() -> impl Iterator<Item = i32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runtime_socket_is_parsed_from_kubelet_arguments() {
        let socket = Some("/run/c.sock".to_owned());
        assert_eq!(
            runtime_socket("kubelet\0--container-runtime-endpoint\0unix:///run/c.sock\0"),
            socket
        );
        assert_eq!(
            runtime_socket("kubelet\0--container-runtime-endpoint=/run/c.sock\0--v=2"),
            socket
        );
        assert_eq!(runtime_socket("etcd\0--name=x"), None);
    }
}
