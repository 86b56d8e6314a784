//! Connects the networks of two machines.

use nix::errno::Errno;

use super::socket::WINDOW;
use super::*;
use crate::kernel::memory::SECOND;

fn deliver(machines: &mut [Network; 2]) {
    while let Some(sender) = machines.iter_mut().find(|it| !it.outgoing.is_empty()) {
        let (to, segment) = sender.outgoing.remove(0);
        let from = sender.node;
        sessions::on_message(&mut machines[usize::from(to.0)], from);
        let frame = crate::frames::encode(&segment, Default::default());
        machines[usize::from(to.0)].receive(crate::frames::decode(&frame).unwrap());
    }
}

/// Connects two machines before their session opens, and returns the two ends.
fn connected(family: Family) -> ([Network; 2], SocketId, SocketId) {
    let mut machines = [0, 1].map(|node| Network::new(Node(node), 2));
    let [client, listener] = machines
        .each_mut()
        .map(|it| it.add(Socket::new(Family::V6, Protocol::Tcp)));
    let address = SocketAddr::new(family.address_of(Node(1)), 80);
    machines[1]
        .bind(listener, SocketAddr::new(Family::V6.unspecified(), 80))
        .and_then(|()| machines[1].listen(listener))
        .unwrap();
    machines[0].connect(client, address).unwrap();
    deliver(&mut machines);
    assert_eq!(machines[0][client].state, State::Connecting);
    sessions::on_opened(&mut machines[0], Node(1), 1);
    sessions::on_opened(&mut machines[1], Node(0), 1);
    deliver(&mut machines);
    let server = machines[1][listener].backlog[0];
    (machines, client, server)
}

#[test]
fn a_sender_waits_for_a_receiver_that_does_not_read() {
    let (mut machines, client, server) = connected(Family::V4);
    machines[0].write(client, vec![0; WINDOW]);
    deliver(&mut machines);
    assert_eq!(machines[0][client].room(), Err(Errno::EAGAIN));
    let wakeups = machines[0][client].wakeups.writers;
    machines[1].read(server, WINDOW / 2).unwrap();
    deliver(&mut machines);
    assert_eq!(
        (
            machines[0][client].room(),
            machines[0][client].wakeups.writers
        ),
        (Ok(WINDOW / 2), wakeups + 1)
    );
}

#[test]
fn a_send_buffer_makes_a_sender_wait_earlier() {
    let (mut machines, client, server) = connected(Family::V4);
    let (options, limit) = (&mut machines[0][client].options, WINDOW / 4 + 2 * 8192);
    options
        .set(libc::SOL_SOCKET, libc::SO_SNDBUF, &8192_i32.to_le_bytes())
        .unwrap();
    for _ in 0..2 {
        assert_eq!(machines[0][client].room(), Ok(limit));
        machines[0].write(client, vec![0; limit]);
        deliver(&mut machines);
        assert_eq!(machines[0][client].room(), Err(Errno::EAGAIN));
        let wakeups = machines[0][client].wakeups.writers;
        machines[1].read(server, limit).unwrap();
        deliver(&mut machines);
        assert_eq!(machines[0][client].wakeups.writers, wakeups + 1);
    }
}

#[test]
fn the_end_of_a_session_resets_its_connections_after_their_data() {
    let (mut machines, client, server) = connected(Family::V6);
    machines[0].write(client, b"last".to_vec());
    deliver(&mut machines);
    sessions::on_closed(&mut machines[1], Node(0));
    let reads = [(); 3].map(|()| machines[1].read(server, 10));
    assert_eq!(
        reads,
        [Ok(b"last".to_vec()), Err(Errno::ECONNRESET), Ok(Vec::new())]
    );
}

/// Returns the client's end after the server's machine has lost power, with `in_flight` on its way there.
fn half_open(in_flight: &[u8]) -> (Network, SocketId) {
    let ([mut net, server], client, _) = connected(Family::V4);
    net.write(client, in_flight.to_vec());
    sessions::on_power_loss(
        &mut net,
        Node(1),
        sessions::received_from(&server, Node(0)).unwrap(),
    );
    sessions::on_closed(&mut net, Node(1));
    (net, client)
}

/// Returns the second at which the connection ends, and its error.
fn ending(mut net: Network, client: SocketId) -> Option<(u64, Errno)> {
    assert_eq!(net.read(client, 1), Err(Errno::EAGAIN));
    let time = sessions::next_timeout(&net)?;
    sessions::expire_timeouts(&mut net, time);
    Some((time / SECOND, net.read(client, 1).unwrap_err()))
}

#[test]
fn an_idle_connection_learns_of_a_power_loss_only_when_it_writes() {
    let (mut net, client) = half_open(b"");
    sessions::on_opened(&mut net, Node(1), 2);
    assert_eq!(ending(net.clone(), client), None);
    net.write(client, b"x".to_vec());
    assert_eq!(ending(net, client), Some((0, Errno::ECONNRESET)));
}

#[test]
fn retransmissions_and_keepalives_end_a_half_open_connection() {
    for (in_flight, while_down, after_restart) in [("x", 925, 0), ("", 7875, 7200)] {
        let (mut net, client) = half_open(in_flight.as_bytes());
        net[client]
            .options
            .set(libc::SOL_SOCKET, libc::SO_KEEPALIVE, &[1; 4])
            .unwrap();
        assert_eq!(
            ending(net.clone(), client),
            Some((while_down, Errno::ETIMEDOUT))
        );
        sessions::on_opened(&mut net, Node(1), 2);
        assert_eq!(
            ending(net, client),
            Some((after_restart, Errno::ECONNRESET))
        );
    }
}
