//! A blocking RESP connection, for commands whose replies have no line breaks.

use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::net::TcpStream;
use std::time::Duration;

/// Longer than a node retries a command.
const TIMEOUT: Duration = Duration::from_secs(20);

pub struct Connection(BufReader<TcpStream>);

impl Connection {
    pub fn open(port: u16) -> io::Result<Self> {
        let stream = TcpStream::connect(("127.0.0.1", port))?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        Ok(Self(BufReader::new(stream)))
    }

    /// Sends inline commands, each of which ends with CRLF.
    pub fn send(&mut self, commands: &str) -> io::Result<()> {
        self.0.get_mut().write_all(commands.as_bytes())
    }

    /// Returns the content of a bulk string, or the whole line of any other reply.
    pub fn reply(&mut self) -> io::Result<String> {
        let line = self.line()?;
        if line.starts_with('$') && line != "$-1" {
            self.line()
        } else {
            Ok(line)
        }
    }

    pub fn call(&mut self, command: &str) -> io::Result<String> {
        self.send(&format!("{command}\r\n"))?;
        self.reply()
    }

    pub fn expect(&mut self, command: &str, prefix: &str) -> crate::Result {
        match self.call(command)? {
            reply if reply.starts_with(prefix) => Ok(()),
            reply => Err(format!("{command} returned {reply}, and not {prefix}").into()),
        }
    }

    fn line(&mut self) -> io::Result<String> {
        let mut line = String::new();
        self.0.read_line(&mut line)?;
        let line = line.strip_suffix("\r\n").ok_or(ErrorKind::UnexpectedEof)?;
        Ok(line.to_owned())
    }
}
