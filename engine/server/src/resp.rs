//! The RESP front end.
//!
//! A connection has one operation in flight, which holds all of its pipelined commands that have
//! arrived. They therefore run in order, also across a failover. The node's own client takes the
//! operation to the leader.

mod commands;
mod discovery;
mod error;
mod intake;
mod reply;
mod reply_room;
mod request;
mod server;
mod session;
#[cfg(test)]
mod tests;

pub(crate) use discovery::Discovery;
pub(crate) use server::RespServer;
