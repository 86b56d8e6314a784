//! The Synod command line for `openraft` 0.10. Start with `cargo run --release -- sweep`.

#[path = "../../openraft/src/bugs.rs"]
mod bugs;
#[path = "../../openraft/src/events.rs"]
mod events;
#[path = "../../openraft/src/executor.rs"]
mod executor;
#[path = "../../openraft/src/log.rs"]
mod log;
#[path = "../../openraft/src/network.rs"]
mod network;
#[path = "../../openraft/src/store.rs"]
mod store;

mod rpc;
mod runtime;
mod storage;
mod version;
mod wake_order;

use synod_sim::prelude::LogSubject;

synod_sim::main!(&LogSubject::<log::Log>::SUBJECT);

#[cfg(test)]
mod tests {
    use synod_sim::prelude::LogSubject;

    const OPENRAFT: LogSubject<crate::log::Log> = LogSubject::SUBJECT;

    synod_sim::test!(
        healthy,
        "smoke/healthy-3",
        seeds = 0..3,
        subject = &OPENRAFT
    );
    synod_sim::test!(
        power_loss,
        "storage/power-loss-everywhere",
        seeds = 0..10,
        subject = &OPENRAFT
    );
}
