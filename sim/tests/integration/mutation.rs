//! Text mutations for fuzzing parsers.

use proptest::prelude::*;
use proptest::sample::Index;

/// One mutation of a text.
#[derive(Clone, Debug)]
pub enum Mutation {
    Insert(Index, Vec<u8>),
    OverwriteByte(Index, u8),
    Truncate(Index),
    /// Replaces the word at the index.
    ReplaceWord(Index, Vec<u8>),
    SwapLines(Index, Index),
    RepeatLine(Index),
    DropLine(Index),
}

/// Generates mutations whose inserted text is mostly drawn from `pieces`.
pub fn mutation(pieces: &'static [&'static str]) -> impl Strategy<Value = Mutation> {
    let place = any::<Index>;
    let piece = move || {
        prop_oneof![
            1 => any::<[u8; 1]>().prop_map(Vec::from),
            4 => prop::sample::select(pieces).prop_map(|piece| piece.as_bytes().to_vec()),
        ]
    };
    prop_oneof![
        (place(), piece()).prop_map(|(at, piece)| Mutation::Insert(at, piece)),
        (place(), any::<u8>()).prop_map(|(at, byte)| Mutation::OverwriteByte(at, byte)),
        place().prop_map(Mutation::Truncate),
        (place(), piece()).prop_map(|(at, piece)| Mutation::ReplaceWord(at, piece)),
        (place(), place()).prop_map(|(one, other)| Mutation::SwapLines(one, other)),
        place().prop_map(Mutation::RepeatLine),
        place().prop_map(Mutation::DropLine),
    ]
}

/// Applies a mutation to `bytes`.
pub fn mutate(mut bytes: Vec<u8>, mutation: &Mutation) -> Vec<u8> {
    if bytes.is_empty() {
        return bytes;
    }
    let mut lines: Vec<Vec<u8>> = bytes
        .split_inclusive(|byte| *byte == b'\n')
        .map(<[u8]>::to_vec)
        .collect();
    match mutation {
        Mutation::Insert(at, piece) => {
            let at = at.index(bytes.len());
            bytes.splice(at..at, piece.iter().copied());
            return bytes;
        }
        Mutation::OverwriteByte(at, byte) => {
            let at = at.index(bytes.len());
            bytes[at] = *byte;
            return bytes;
        }
        Mutation::Truncate(at) => {
            bytes.truncate(at.index(bytes.len()));
            return bytes;
        }
        Mutation::ReplaceWord(at, piece) => {
            let is_part = |byte: &u8| byte.is_ascii_alphanumeric() || b"-_.%".contains(byte);
            let at = at.index(bytes.len());
            let start = bytes[..at].iter().rposition(|byte| !is_part(byte));
            let start = start.map_or(0, |before| before + 1);
            let length = bytes[start..]
                .iter()
                .take_while(|byte| is_part(byte))
                .count();
            bytes.splice(start..start + length, piece.iter().copied());
            return bytes;
        }
        Mutation::SwapLines(one, other) => {
            let count = lines.len();
            lines.swap(one.index(count), other.index(count));
        }
        Mutation::RepeatLine(at) => {
            let at = at.index(lines.len());
            lines.insert(at, lines[at].clone());
        }
        Mutation::DropLine(at) => _ = lines.remove(at.index(lines.len())),
    }
    lines.concat()
}
