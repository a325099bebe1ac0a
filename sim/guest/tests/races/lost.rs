//! Two threads, each of which reads a number, computes, and writes it back.
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
static TOTAL: AtomicU64 = AtomicU64::new(0);
fn work() {
    for _ in 0..1000 {
        let seen = TOTAL.load(Relaxed);
        for noise in 0..100 {
            std::hint::black_box(noise);
        }
        TOTAL.store(seen + 1, Relaxed);
    }
}
fn main() {
    let threads = [(); 2].map(|()| std::thread::spawn(work));
    for thread in threads {
        thread.join().unwrap();
    }
    println!("total {}", TOTAL.load(Relaxed));
    std::process::exit((TOTAL.load(Relaxed) != 2000).into());
}
