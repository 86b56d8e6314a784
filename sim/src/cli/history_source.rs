//! Opens what `check-history` is given: a file, a pipe, standard input, or a report folder of etcd's
//! robustness tests.

use std::fs::{self, File};
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::time::Duration;

use crate::history::input::{HistoryReader, InputError, LoadedHistory, ReadOptions};

/// The file that etcd's robustness tests write into each `client-N` folder.
const CLIENT_FILE: &str = "operations.json";

/// How long a named pipe may be without a writer.
const PIPE_TIMEOUT: Duration = Duration::from_secs(3);

/// Reads the history at `path`. An error starts with the file that it concerns.
pub fn load(path: &Path, options: ReadOptions) -> Result<LoadedHistory, String> {
    let located = |path: &Path, error: InputError| format!("{}: {error}", path.display());
    let buffered = |path: &Path| Ok(BufReader::with_capacity(1 << 16, open(path)?));
    let mut reader = HistoryReader::new(options);
    if let Some(report) = enclosing_report(path) {
        return Err(format!(
            "{}: this file holds the requests of one client, which cannot be checked without those \
             of the others; name the whole report: {}",
            path.display(),
            report.display()
        ));
    }
    let clients = clients(path);
    for name in &clients {
        let file = path.join(name).join(CLIENT_FILE);
        buffered(&file)
            .and_then(|input| reader.read_client(name, input))
            .map_err(|error| located(&file, error))?;
    }
    if clients.is_empty() {
        buffered(path)
            .and_then(|input| reader.read(input))
            .map_err(|error| located(path, error))?;
    }
    reader.finish().map_err(|error| located(path, error))
}

/// The sorted names of the `client-N` folders in `report` that hold operations.
fn clients(report: &Path) -> Vec<String> {
    let entries = fs::read_dir(report).into_iter().flatten().flatten();
    let mut names: Vec<String> = entries
        .filter_map(|entry| entry.file_name().into_string().ok())
        .filter(|name| name.starts_with("client-"))
        // A file that cannot be examined is kept, so that reading it reports the cause.
        .filter(|name| {
            let folder = report.join(name);
            folder.is_dir() && folder.join(CLIENT_FILE).try_exists().unwrap_or(true)
        })
        .collect();
    names.sort();
    names
}

/// The report folder, if `file` belongs to one of its several clients.
fn enclosing_report(file: &Path) -> Option<PathBuf> {
    let file = fs::canonicalize(file)
        .ok()
        .filter(|file| file.ends_with(CLIENT_FILE))?;
    let client = file.parent()?;
    let clients = clients(client.parent()?);
    let is_client = clients.iter().any(|name| client.ends_with(name));
    client
        .parent()
        .filter(|_| is_client && clients.len() > 1)
        .map(Path::to_owned)
}

fn open(path: &Path) -> io::Result<Box<dyn Read>> {
    if path.as_os_str() == "-" || path == Path::new("/dev/stdin") {
        return Ok(Box::new(io::stdin()));
    }
    let refused = |message: &str| io::Error::new(io::ErrorKind::InvalidInput, message);
    let metadata = fs::metadata(path)?;
    if metadata.is_dir() {
        return Err(refused(
            "this is a folder without client-*/operations.json: name one of the files in it",
        ));
    }
    if metadata.is_file() || path.starts_with("/dev/fd") || path.starts_with("/proc/self/fd") {
        return Ok(Box::new(File::open(path)?));
    }
    match open_pipe(path, &metadata) {
        Some(pipe) => Ok(Box::new(pipe?)),
        None => Err(refused(
            "this is a device or a pipe that has no writer: to read it, hand it in as standard \
             input, and name `-`",
        )),
    }
}

/// Opens a named pipe, which is how shells implement `<(...)` where there is no `/dev/fd`. Opening
/// blocks until there is a writer, so it happens on a thread that can be abandoned.
fn open_pipe(path: &Path, metadata: &fs::Metadata) -> Option<io::Result<File>> {
    #[cfg(unix)]
    if !std::os::unix::fs::FileTypeExt::is_fifo(&metadata.file_type()) {
        return None;
    }
    #[cfg(not(unix))]
    let _ = metadata;
    let (sender, receiver) = mpsc::channel();
    let path = path.to_owned();
    std::thread::spawn(move || sender.send(File::open(path)));
    receiver.recv_timeout(PIPE_TIMEOUT).ok()
}
