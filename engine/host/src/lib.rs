//! Runs a [`synod_engine`] node on real files and sockets, and talks to it.
//!
//! ```
//! use synod_engine::key_value::{KeyValue, Operation};
//! use synod_host::{Client, ClientSettings, Cluster, Host};
//!
//! # let folder = tempfile::tempdir()?;
//! # let root = folder.path();
//! let cluster = Cluster::generate(["127.0.0.1:19001", "127.0.0.1:19002", "127.0.0.1:19003"])?;
//! let mut hosts = Vec::new();
//! for node in cluster.founder_names() {
//!     let dir = root.join(node.to_string());
//!     Host::format(&dir, &cluster, node)?; // Only once in the life of a disk.
//!     hosts.push(Host::start(&dir, KeyValue::new())?);
//! }
//!
//! let client = Client::connect_blocking(ClientSettings::of(&cluster))?;
//! let mut put = Vec::new();
//! Operation::Put { key: b"colour", value: b"green" }.encode(&mut put);
//! let answer = client.write(put).wait()?; // Or `.await`.
//! # assert_eq!(*answer.result, [1]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! | to | use |
//! |---|---|
//! | create and run a node | [`Cluster`], [`Host`], [`HostBuilder`] |
//! | call the state machine | [`Client`] |
//! | change members, move the leader, take a backup | [`Admin`] |
//! | inspect or restore a stopped node | [`offline`] |
//! | encrypt or replace the connections | [`net`] |
//!
//! Each node has one thread for its event loop, and two for its disk. A process can run any number
//! of nodes. The crate supports Linux and macOS. `engine/docs/embedding.md` is the guide.

mod admin;
mod backup;
mod client;
mod clock;
mod cluster;
mod data_dir;
mod directory;
mod disk;
mod error;
mod founding;
mod host;
#[doc(hidden)]
pub mod internal;
mod log_storage;
mod names;
pub mod net;
mod node;
pub mod offline;
mod random;
mod rotation;
mod small_file;
mod status;

pub use admin::{Admin, AdminError, AdminSettings, MemberEdit};
pub use backup::BackupInfo;
pub use client::{Client, ClientSettings, PendingCall};
pub use clock::MAX_CLOCK_DRIFT_PPM;
pub use cluster::{Cluster, Secret};
pub use data_dir::Manifest;
pub use error::HostError;
pub use host::{Exit, Host, HostBuilder, HostHandle};
pub use log_storage::{Flush, LogStorage};
pub use names::{Address, ClusterName, MemberName, NodeName, ParseError};
pub use rotation::RotationStep;
pub use status::{Counters, MemberStatus, NodeStatus, RemovedMember};
pub use synod_engine::client::{Answer, Call, CallError, Cause, ClientOptions, Merger};
pub use synod_engine::log::RingSize;
