//! The TCP transport.

use std::io;
use std::net::Shutdown;
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpListener, TcpStream};

use super::tls::{self, Tls};
use super::transport::{BoxFuture, Incoming, Listener, Stream, Target, Transport};
use crate::names::Address;

/// The silence after which the kernel probes an idle connection, and the interval of its probes.
const KEEPALIVE: Duration = Duration::from_secs(5);
/// How long sent data may stay unacknowledged. Without this limit, the kernel's backoff would keep
/// a connection silent for minutes after a partition has healed.
#[cfg(target_os = "linux")]
const UNACKNOWLEDGED: Duration = Duration::from_secs(10);

/// TCP, with or without TLS. The default is without.
#[derive(Clone, Debug, Default)]
pub struct Tcp {
    tls: Option<Tls>,
    has_slow_readers: bool,
}

impl Tcp {
    /// Returns a transport that uses TLS if `tls` is given. Both ends must agree on that.
    #[must_use]
    pub const fn new(tls: Option<Tls>) -> Self {
        Self {
            tls,
            has_slow_readers: false,
        }
    }

    /// Lets the other end read nothing for any time. Otherwise, Linux closes a connection after
    /// 10 s in which the other end has taken no data, which detects a partition quickly.
    #[must_use]
    pub const fn with_slow_readers(mut self) -> Self {
        self.has_slow_readers = true;
        self
    }
}

impl Transport for Tcp {
    fn listen<'a>(&'a self, address: &'a Address) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            let tls = self.tls.as_ref().map(Tls::acceptor).transpose()?;
            let socket = TcpListener::bind(address.as_str()).await?;
            let address = socket.local_addr()?.into();
            Ok(Box::new(TcpAcceptor {
                socket,
                address,
                tls,
                has_slow_readers: self.has_slow_readers,
            }) as Box<dyn Listener>)
        })
    }

    fn connect<'a>(
        &'a self,
        address: &'a Address,
        target: Target,
    ) -> BoxFuture<'a, io::Result<Box<dyn Stream>>> {
        Box::pin(async move {
            let socket = TcpStream::connect(address.as_str()).await?;
            configure(&socket, self.has_slow_readers)?;
            match &self.tls {
                Some(tls) => tls.connect(socket, target).await,
                None => Ok(Box::new(socket) as Box<dyn Stream>),
            }
        })
    }
}

struct TcpAcceptor {
    socket: TcpListener,
    address: Address,
    tls: Option<tokio_rustls::TlsAcceptor>,
    has_slow_readers: bool,
}

impl Drop for TcpAcceptor {
    fn drop(&mut self) {
        // A child that another thread is starting has a copy of the descriptor, which keeps the port.
        // Linux ends the listening for all copies. Other systems may refuse the call.
        let _ = SockRef::from(&self.socket).shutdown(Shutdown::Read);
    }
}

impl Listener for TcpAcceptor {
    fn address(&self) -> Address {
        self.address.clone()
    }

    fn accept(&mut self) -> BoxFuture<'_, io::Result<Incoming>> {
        Box::pin(async move {
            let (socket, remote) = self.socket.accept().await?;
            let (tls, has_slow_readers) = (self.tls.clone(), self.has_slow_readers);
            let stream = Box::pin(async move {
                configure(&socket, has_slow_readers)?;
                Ok(match tls {
                    Some(tls) => {
                        Box::new(tls.accept(socket).await.map_err(tls::explain)?) as Box<dyn Stream>
                    }
                    None => Box::new(socket),
                })
            });
            Ok(Incoming::new(remote.to_string(), stream))
        })
    }
}

impl Stream for TcpStream {}

fn configure(socket: &TcpStream, has_slow_readers: bool) -> io::Result<()> {
    socket.set_nodelay(true)?;
    let socket = SockRef::from(socket);
    if !has_slow_readers {
        #[cfg(target_os = "linux")]
        socket.set_tcp_user_timeout(Some(UNACKNOWLEDGED))?;
    }
    socket.set_tcp_keepalive(
        &TcpKeepalive::new()
            .with_time(KEEPALIVE)
            .with_interval(KEEPALIVE),
    )
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_copy_of_the_descriptor_does_not_keep_listening() {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = Address::from(socket.local_addr().unwrap());
        let in_a_child = SockRef::from(&socket).try_clone().unwrap();
        drop(TcpAcceptor {
            socket,
            address,
            tls: None,
            has_slow_readers: false,
        });
        assert!(!in_a_child.is_listener().unwrap());
    }
}
