//! Streams a sweep's results from its folder in run order. They need not fit in memory.

use std::fs::File;
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::iter::Peekable;
use std::path::{Path, PathBuf};

use synod_reports::line::ResultLine;

use crate::bounded_read;
use crate::folder_error::{FolderError, LineError};
use crate::result_folder::{RESULTS_FILE, RESUMED_RESULTS_FILE, RunInfo};
use crate::run_index::RunIndex;

/// The limit of a line in a results file.
const LINE_BYTES_MAX: u64 = 16 << 20;

/// A result line with its run's index.
pub type IndexedResult = Result<(u64, ResultLine), FolderError>;

/// Returns the results in a folder, including those that a resumed sweep wrote to `RESUMED_RESULTS_FILE`. A
/// truncated last line, left by a killed sweep, is ignored.
///
/// # Errors
/// Fails if a file cannot be opened. The iterator yields an error for a line that is invalid, out
/// of order or not from this sweep.
pub fn results<'a>(
    path: &Path,
    info: &'a RunInfo,
) -> Result<MergedResults<ResultsReader<'a>>, FolderError> {
    read_with(path, info, |file| Ok(Box::new(File::open(file)?)))
}

/// As [`results`], but no file stays open. A merge can then read more shards than the process may have
/// open files. The folder must not change meanwhile.
pub(crate) fn results_without_descriptors<'a>(
    path: &Path,
    info: &'a RunInfo,
) -> Result<MergedResults<ResultsReader<'a>>, FolderError> {
    read_with(path, info, |file| {
        Ok(Box::new(ReopenedFile(file.into(), 0)))
    })
}

/// A file that is opened for each read, and the position in it.
struct ReopenedFile(PathBuf, u64);

impl Read for ReopenedFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Self(path, position) = self;
        let mut file = File::open(path)?;
        file.seek(SeekFrom::Start(*position))?;
        let length = file.read(buffer)?;
        *position += length as u64;
        Ok(length)
    }
}

fn read_with<'a>(
    path: &Path,
    info: &'a RunInfo,
    open: fn(&Path) -> io::Result<Box<dyn Read>>,
) -> Result<MergedResults<ResultsReader<'a>>, FolderError> {
    let beside = Some(path.join(RESUMED_RESULTS_FILE)).filter(|file| file.exists());
    let files = [path.join(RESULTS_FILE)].into_iter().chain(beside);
    let files = files.map(|file| {
        let input = open(&file).map_err(|error| FolderError::Io(file.clone(), error))?;
        Ok(ResultsReader {
            roster: RunIndex::of(info),
            path: file,
            file: BufReader::new(input),
            number: 0,
            next: 0,
        })
    });
    files.collect::<Result<_, _>>().map(MergedResults::of)
}

/// Merges ordered streams of results. If several streams contain a run, the last stream wins.
pub struct MergedResults<I: Iterator<Item = IndexedResult>>(Vec<Peekable<I>>);

impl<I: Iterator<Item = IndexedResult>> MergedResults<I> {
    /// Merges `all`. Each stream must be sorted by run index.
    pub fn of(all: Vec<I>) -> Self {
        Self(all.into_iter().map(Iterator::peekable).collect())
    }
}

impl<I: Iterator<Item = IndexedResult>> Iterator for MergedResults<I> {
    type Item = IndexedResult;

    fn next(&mut self) -> Option<IndexedResult> {
        // An error has the index `None`, which sorts first.
        let place = |next: &IndexedResult| next.as_ref().ok().map(|(place, _)| *place);
        let all = self.0.iter_mut();
        let least = all.filter_map(|one| one.peek().map(place)).min()?;
        let all = self.0.iter_mut();
        all.filter_map(|one| one.next_if(|next| place(next) == least))
            .last()
    }
}

/// An iterator over the lines of one results file.
pub struct ResultsReader<'a> {
    roster: RunIndex<'a>,
    path: PathBuf,
    file: BufReader<Box<dyn Read>>,
    /// The number of lines read so far.
    number: usize,
    /// The lowest run index that the next line may have.
    next: u64,
}

impl ResultsReader<'_> {
    /// Reads the next line, or returns `None` at the end of the file.
    fn read(&mut self) -> Result<Option<(u64, ResultLine)>, LineError> {
        let bytes = bounded_read::line(&mut self.file, LINE_BYTES_MAX)?;
        let text = String::from_utf8_lossy(&bytes);
        let line = match ResultLine::from_json(&text) {
            Err(_) if !text.ends_with('\n') => return Ok(None),
            line => line?,
        };
        let (scenario, seed) = (&line.record.scenario, line.record.seed);
        let Some(place) = self.roster.index_of(&line) else {
            return Err(LineError::OtherSweep(scenario.clone(), seed));
        };
        if place < self.next {
            return Err(LineError::OutOfOrder(scenario.clone(), seed));
        }
        self.next = place + 1;
        Ok(Some((place, line)))
    }
}

impl Iterator for ResultsReader<'_> {
    type Item = IndexedResult;

    fn next(&mut self) -> Option<IndexedResult> {
        self.number += 1;
        let line = self.read().transpose()?;
        Some(line.map_err(|error| FolderError::Line(self.path.clone(), self.number, error)))
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::lost_run;
    use crate::test_support::info;

    fn line(name: &str, seed: u64) -> ResultLine {
        lost_run::line(name, seed, synod_check::verdict::CRASH, String::new())
    }

    /// Reads a folder with `old` in `results.jsonl` and `new` in the file of a resumed sweep.
    fn read(old: &str, new: Option<&str>) -> Result<Vec<ResultLine>, String> {
        let folder = tempfile::tempdir().expect("a temporary folder is available");
        fs::write(folder.path().join(RESULTS_FILE), old).expect("the write succeeds");
        if let Some(new) = new {
            fs::write(folder.path().join(RESUMED_RESULTS_FILE), new).expect("the write succeeds");
        }
        let info = info(&["a", "b"], 5..12);
        results(folder.path(), &info)
            .unwrap()
            .map(|line| {
                line.map(|(_, line)| line)
                    .map_err(|error| error.to_string())
            })
            .collect()
    }

    fn text(lines: &[ResultLine]) -> String {
        lines.iter().map(|line| line.to_json() + "\n").collect()
    }

    #[test]
    fn run_in_both_files_is_returned_once() {
        let all = [line("a", 5), line("b", 5), line("a", 9)];
        // The resumed sweep has copied the first result of the interrupted sweep.
        let old = text(&[all[0].clone(), all[2].clone()]);
        assert_eq!(read(&old, Some(&text(&all[..2]))), Ok(all.to_vec()));
    }

    #[test]
    fn truncated_last_line_is_ignored_but_invalid_line_is_an_error() {
        let good = text(&[line("a", 6)]);
        let cut = format!("{good}{}", &good[..20]);
        assert_eq!(read(&cut, None), Ok(vec![line("a", 6)]));
        for (bad, why) in [
            ("nonsense\n".to_owned(), "expected"),
            (text(&[line("a", 5)]), "seed 5 of a is out of order"),
            (text(&[line("a", 12)]), "seed 12 of a is not a run"),
        ] {
            let error = read(&format!("{good}{bad}{good}"), None).expect_err("the line is invalid");
            assert!(error.contains("results.jsonl:2: "), "{error}");
            assert!(error.contains(why), "{error}");
        }
        let first = text(&[line("a", 5)]);
        assert!(read("nonsense\n", Some(&first)).is_err());
    }
}
