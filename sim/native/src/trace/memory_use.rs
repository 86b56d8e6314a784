//! What the host knows about the memory of a tracee.

use std::ops::Range;
use std::{fs, io};

use nix::sys::resource::{Resource, getrlimit};
use nix::unistd::Pid;
use procfs_core::FromRead;
use procfs_core::process::StatM;

use super::file_mappings::MappedNames;
use super::vdso::CLOCK_PAGE;
use crate::error::RunnerError;
use crate::kernel::memory::PAGE;
use crate::kernel::platform::{MEMORY_BYTES, Region, SharedRegion};

/// Returns the hard limit on the address space that tracees inherit, if there is one.
pub(super) fn address_space_limit() -> Option<u64> {
    let (_, hard) = getrlimit(Resource::RLIMIT_AS).ok()?;
    (hard != libc::RLIM_INFINITY).then_some(hard)
}

pub(super) fn resident_bytes(pid: Pid) -> io::Result<u64> {
    let sizes = fs::read(format!("/proc/{pid}/statm"))?;
    Ok(StatM::from_read(&sizes[..]).map_or(0, |it| it.resident) * PAGE)
}

pub(super) fn check_resident_size(pid: Pid) -> Result<(), RunnerError> {
    if resident_bytes(pid)? > MEMORY_BYTES {
        Err(RunnerError::MemoryLimit)
    } else {
        Ok(())
    }
}

/// A mapping of a process. See proc(5).
pub(super) struct Area {
    pub addresses: Range<u64>,
    /// As in `rw-s`.
    pub access: String,
    pub offset: u64,
    /// The inode of a memory file or of anonymous shared memory.
    pub object: Option<u64>,
    /// The path of a file of the host, a name such as `[heap]`, or empty.
    pub name: String,
    /// `VmFlags`, which only `smaps` has.
    pub flags: String,
}

impl Area {
    fn parse(line: &str) -> Option<Self> {
        let hex = |field: &str| u64::from_str_radix(field, 16).ok();
        let mut fields = line.split_ascii_whitespace();
        let (start, end) = fields.next()?.split_once('-')?;
        let (access, offset, inode) = (fields.next()?, fields.next()?, fields.nth(1)?);
        let is_memory = matches!(fields.next(), Some("/memfd:synod" | "/dev/zero"));
        let name = line.find(['/', '[']).filter(|_| !is_memory);
        Some(Self {
            addresses: hex(start)?..hex(end)?,
            access: access.to_owned(),
            offset: hex(offset)?,
            object: inode.parse().ok().filter(|_| is_memory),
            name: name.map_or("", |at| &line[at..]).to_owned(),
            flags: String::new(),
        })
    }

    pub const fn length(&self) -> u64 {
        self.addresses.end - self.addresses.start
    }

    pub fn is_shared(&self) -> bool {
        self.access.ends_with('s')
    }
}

/// Reads `file`, which is `maps` or the slower `smaps`.
pub(super) fn areas(pid: Pid, file: &str) -> io::Result<Vec<Area>> {
    let mut areas = Vec::<Area>::new();
    for line in String::from_utf8_lossy(&fs::read(format!("/proc/{pid}/{file}"))?).lines() {
        match (line.strip_prefix("VmFlags:"), areas.last_mut()) {
            (Some(flags), Some(area)) => flags.clone_into(&mut area.flags),
            _ => areas.extend(Area::parse(line)),
        }
    }
    Ok(areas)
}

pub(super) fn shared_regions(pid: Pid) -> io::Result<Vec<SharedRegion>> {
    let region = |area: Area| {
        Some(SharedRegion {
            object: area
                .object
                .filter(|_| area.is_shared() && area.addresses.start != CLOCK_PAGE)?,
            offset: area.offset,
            is_writable: area.access.contains('w'),
            addresses: area.addresses,
        })
    };
    Ok(areas(pid, "maps")?.into_iter().filter_map(region).collect())
}

/// Linux joins neighbours by their history, which differs in a copy of a process, so this joins all that it can.
pub(super) fn regions(pid: Pid, names: &MappedNames) -> io::Result<Vec<Region>> {
    let mut regions = Vec::<Region>::new();
    for mut area in areas(pid, "maps")? {
        if area.name.starts_with('/') {
            area.name = names
                .at(area.addresses.start)
                .unwrap_or_default()
                .to_owned();
        }
        let is_file = area.name.starts_with('/');
        let offset = if is_file { area.offset } else { 0 };
        let continues = |last: &&mut Region| {
            let length = last.addresses.end - last.addresses.start;
            (last.addresses.end, &last.access, &last.name)
                == (area.addresses.start, &area.access, &area.name)
                && (!is_file || last.offset + length == offset)
        };
        match regions.last_mut().filter(continues) {
            Some(last) => last.addresses.end = area.addresses.end,
            None => regions.push(Region {
                addresses: area.addresses,
                access: area.access,
                offset,
                name: area.name,
            }),
        }
    }
    Ok(regions)
}
