//! Checked access to a guest's linear memory.

use super::errno::{FAULT, Failure, INVAL};

/// The most entries in a list of buffers, as `IOV_MAX` on Linux.
const VECTORS_MAX: u32 = 1024;

pub struct GuestMemory<'a>(pub &'a mut [u8]);

/// A buffer in the guest's memory, as (address, length).
pub type Buffer = (u32, u32);

impl GuestMemory<'_> {
    pub fn slice(&mut self, (address, length): Buffer) -> Result<&mut [u8], Failure> {
        let rest = self.0.get_mut(address as usize..);
        Ok(rest
            .and_then(|rest| rest.get_mut(..length as usize))
            .ok_or(FAULT)?)
    }

    pub fn store(&mut self, address: u32, bytes: &[u8]) -> Result<(), Failure> {
        let length = u32::try_from(bytes.len()).map_err(|_| FAULT)?;
        self.slice((address, length))?.copy_from_slice(bytes);
        Ok(())
    }

    /// Stores a structure whose fields each start at a multiple of 8 bytes.
    pub fn store_words(&mut self, address: u32, words: &[u64]) -> Result<(), Failure> {
        self.store(address, &encode_words(words))
    }

    pub fn store_size(&mut self, address: u32, size: usize) -> Result<(), Failure> {
        self.store(
            address,
            &u32::try_from(size).map_err(|_| INVAL)?.to_le_bytes(),
        )
    }

    /// Loads `count` structures of `N` words each.
    pub fn load_array<const N: usize>(
        &mut self,
        address: u32,
        count: u32,
    ) -> Result<Vec<[u64; N]>, Failure> {
        let length = count.checked_mul(8 * N as u32).ok_or(FAULT)?;
        let (words, _) = self.slice((address, length))?.as_chunks::<8>();
        let (structures, _) = words.as_chunks::<N>();
        Ok(structures
            .iter()
            .map(|it| it.map(u64::from_le_bytes))
            .collect())
    }

    /// Loads a list of `iovec`s, which together must fit in the memory.
    pub fn buffers(&mut self, address: u32, count: u32) -> Result<Vec<Buffer>, Failure> {
        let vectors = self.load_array::<1>(address, count.min(VECTORS_MAX))?;
        let buffers: Vec<_> = vectors
            .iter()
            .map(|[it]| (*it as u32, (it >> 32) as u32))
            .collect();
        if total_length(&buffers) > self.0.len() {
            return Err(INVAL.into());
        }
        Ok(buffers)
    }

    /// Returns the contents of `buffers`, concatenated.
    pub fn gather(&mut self, buffers: &[Buffer]) -> Result<Vec<u8>, Failure> {
        let mut bytes = Vec::new();
        for buffer in buffers {
            bytes.extend_from_slice(self.slice(*buffer)?);
        }
        Ok(bytes)
    }

    /// Distributes `bytes` over `buffers`, which must be large enough.
    pub fn scatter(&mut self, buffers: &[Buffer], mut bytes: &[u8]) -> Result<(), Failure> {
        for (address, length) in buffers {
            let part;
            (part, bytes) = bytes.split_at(bytes.len().min(*length as usize));
            self.store(*address, part)?;
        }
        Ok(())
    }
}

pub fn total_length(buffers: &[Buffer]) -> usize {
    buffers.iter().map(|(_, length)| *length as usize).sum()
}

pub fn encode_words(words: &[u64]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_le_bytes()).collect()
}
