//! Finds free ports for tests.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};

use squall_host::{Host, Mutex};

/// Returns a loopback address whose port was free at the time of the call.
pub fn free_address() -> SocketAddr {
    let any = (Ipv4Addr::LOCALHOST, 0).into();
    loop {
        let address = Host::real().net.listen(any).unwrap().local_addr().unwrap();
        // The kernel may return a port again if the previous caller has not bound it yet.
        if GIVEN.lock().insert(address.port()) {
            return address;
        }
    }
}

static GIVEN: Mutex<BTreeSet<u16>> = Mutex::new(BTreeSet::new()); // process-wide: all tests share the ports

pub fn free_port() -> u16 {
    free_address().port()
}
