//! The traits that an engine implements to run in the Synod simulator, and a kit of ready-made parts.

pub mod catalog;
pub mod contract;
pub mod declared;
pub mod fact;
pub mod ids;
pub mod kit;
pub mod process;
#[doc(hidden)]
pub mod released;
pub mod settings;
pub mod time;
