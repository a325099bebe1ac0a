//! The constants of `libc`, with a number for every syscall that a handler tests for.
//!
//! The legacy syscalls that arm64 lacks get unused numbers, so that handlers need no
//! conditional compilation.
#![allow(non_upper_case_globals)]

pub use libc::*;

macro_rules! unused_numbers {
    ($number:expr;) => {};
    ($number:expr; $name:ident $($rest:ident)*) => {
        pub const $name: i64 = $number;
        unused_numbers!($number + 1; $($rest)*);
    };
}

unused_numbers! {
    1 << 20;
    SYS_alarm SYS_epoll_wait SYS_pause SYS_poll SYS_select
}
