//! The standard output of a `digest` command.

use xxhash_rust::xxh3::Xxh3;

/// Further bytes are compared by their hash.
const KEPT_BYTES: usize = 1 << 20;

#[derive(Clone, Default)]
pub(crate) struct DigestOutput {
    start: Vec<u8>,
    rest: Option<Box<Xxh3>>,
}

impl DigestOutput {
    pub fn push(&mut self, bytes: &[u8]) {
        let (kept, rest) = bytes.split_at(bytes.len().min(KEPT_BYTES - self.start.len()));
        self.start.extend(kept);
        if !rest.is_empty() {
            self.rest.get_or_insert_default().update(rest);
        }
    }

    /// Returns printable lines, which differ if any byte does.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for byte in &self.start {
            match byte {
                b'\n' | b'"' | b'\'' => text.push(char::from(*byte)),
                _ => text.extend(byte.escape_ascii().map(char::from)),
            }
        }
        let hash = self.rest.as_ref().map(|rest| rest.digest());
        text.extend(hash.map(|hash| format!("\nfurther output with the hash {hash:016x}")));
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(parts: &[&[u8]]) -> String {
        let mut output = DigestOutput::default();
        parts.iter().for_each(|part| output.push(part));
        output.text()
    }

    #[test]
    fn every_byte_counts_but_not_the_size_of_the_writes() {
        let long = &vec![b'x'; KEPT_BYTES - 1];
        assert_ne!(text(&[b"\xfe"]), text(&[b"\xff"]));
        assert_ne!(text(&[b"\\xff"]), text(&[b"\xff"]));
        assert!(text(&[long, b"abc"]) != text(&[long, b"abd"]));
        assert!(text(&[long, b"abc"]) == text(&[long, b"ab", b"c"]));
    }
}
