//! The fsyncs for which a call waits after its handler has finished.

use std::ops::Range;

use synod_adapter::internal::DiskDetail;

use super::inode::InodeId;
use crate::kernel::Kernel;
use crate::kernel::call::{Call, Outcome};
use crate::kernel::descriptors::OpenFileId;

#[derive(Clone)]
pub(crate) struct SyncRequest {
    pub inode: InodeId,
    /// The open file through which the caller learns of write-back errors.
    pub file: Option<OpenFileId>,
    /// `None` for the whole file.
    pub bytes: Option<Range<u64>>,
}

/// Performs the fsyncs of `call` one by one, up to the first error.
pub(crate) fn finish(kernel: &mut Kernel, call: &mut Call) -> Outcome<()> {
    while let Some(request) = call.syncs.first() {
        perform(kernel, request)?;
        call.syncs.remove(0);
    }
    Ok(())
}

/// Performs one fsync for the current user of the disk.
pub(crate) fn perform(kernel: &mut Kernel, request: &SyncRequest) -> Outcome<()> {
    let (inode, file) = (
        kernel.fs.tree.inodes.get_mut(&request.inode),
        request.file.and_then(|id| kernel.files.table.get_mut(&id)),
    );
    let name = inode
        .as_ref()
        .and_then(|inode| inode.handle.or(inode.disk_names.first().copied()));
    let result = kernel.fs.disk.fsync(
        request.inode,
        name,
        request.bytes.clone().map(DiskDetail::Range),
    )?;
    if let (Some(inode), Some(file)) = (inode, file)
        && file.seen_errors < inode.write_errors.count
    {
        let (count, reported) = (inode.write_errors.count, inode.write_errors.reported);
        assert!(reported <= count, "{reported} of {count} errors reported");
        let errors = &mut inode.write_errors;
        (file.seen_errors, errors.reported) = (count, count);
        errors.last.map_or(Ok(()), Err)?;
    }
    result?;
    if let Some(inode) = kernel.fs.tree.inodes.get_mut(&request.inode) {
        inode.has_dirty_pages &= request.bytes.is_some();
    }
    Ok(())
}
