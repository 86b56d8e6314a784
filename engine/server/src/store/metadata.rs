//! The metadata that the store keeps with each key from cluster version 3 on.

/// The longest encoding: three LEB128 numbers of 64 bits.
const MAX_BYTES: usize = 30;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Metadata {
    /// The revision of the key's last change. It is 0 if that was before cluster version 3.
    pub revision: u64,
    pub expiry: Option<Expiry>,
}

/// When a key expires.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Expiry {
    /// The time to live was set at `revision`, and starts with the first tick that has seen it.
    Unstarted { revision: u64, millis: u64 },
    /// The key expires at this reading of the store's clock.
    At(u64),
}

impl Metadata {
    /// Encodes the revision and the fields of the expiry as LEB128 numbers. The default has no bytes.
    pub(super) fn encode(self, buffer: &mut [u8; MAX_BYTES]) -> &[u8] {
        let numbers: &[u64] = match self.expiry {
            None if self.revision == 0 => &[],
            None => &[self.revision],
            Some(Expiry::At(deadline)) => &[self.revision, deadline],
            Some(Expiry::Unstarted { revision, millis }) => &[self.revision, revision, millis],
        };
        let mut length = 0;
        for mut number in numbers.iter().copied() {
            while number >= 0x80 {
                buffer[length] = number as u8 | 0x80;
                (length, number) = (length + 1, number >> 7);
            }
            buffer[length] = number as u8;
            length += 1;
        }
        &buffer[..length]
    }

    /// Decodes any bytes without a panic.
    pub(super) fn decode(bytes: &[u8]) -> Self {
        let mut numbers = bytes.split_inclusive(|byte| *byte < 0x80).map(|digits| {
            let digits = digits.iter().rev();
            digits.fold(0, |number, digit| number << 7 | u64::from(digit & 0x7f))
        });
        Self {
            revision: numbers.next().unwrap_or(0),
            expiry: match (numbers.next(), numbers.next()) {
                (Some(revision), Some(millis)) => Some(Expiry::Unstarted { revision, millis }),
                (deadline, _) => deadline.map(Expiry::At),
            },
        }
    }
}
