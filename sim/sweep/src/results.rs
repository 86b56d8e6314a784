//! The results of a sweep read back, line by line in the order of its runs: they need not fit into
//! memory.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::iter::Peekable;
use std::path::{Path, PathBuf};

use synod_reports::line::ResultLine;

use crate::folder::{BESIDE, RESULTS, RunInfo};
use crate::roster::Roster;

/// A line behind the place of its run, or what is wrong with it.
pub type Placed = Result<(u64, ResultLine), String>;

/// The results in a sweep's folder, those that a resumed sweep left beside the old ones too. A last line
/// that was cut short by a sudden end is left out.
///
/// # Errors
/// When they cannot be read. A line that is none of this sweep's, or out of its order, is an error when
/// its turn comes.
pub fn results<'a>(path: &Path, info: &'a RunInfo) -> Result<Joined<Lines<'a>>, String> {
    let beside = Some(path.join(BESIDE)).filter(|file| file.exists());
    let files = [path.join(RESULTS)].into_iter().chain(beside);
    let files = files.map(|file| Lines::of(file, Roster::of(info)));
    files.collect::<Result<_, _>>().map(Joined::of)
}

/// Several results as one. Of a run that is in more than one of them, the last one's line counts.
pub struct Joined<I: Iterator<Item = Placed>>(Vec<Peekable<I>>);

impl<I: Iterator<Item = Placed>> Joined<I> {
    /// Joins these, each of which is in order.
    #[must_use]
    pub fn of(all: Vec<I>) -> Self {
        Self(all.into_iter().map(Iterator::peekable).collect())
    }
}

impl<I: Iterator<Item = Placed>> Iterator for Joined<I> {
    type Item = Placed;

    fn next(&mut self) -> Option<Placed> {
        // An error has no place, and comes before all that have one.
        let place = |next: &Placed| next.as_ref().ok().map(|(place, _)| *place);
        let all = self.0.iter_mut();
        let least = all.filter_map(|one| one.peek().map(place)).min()?;
        let all = self.0.iter_mut();
        all.filter_map(|one| one.next_if(|next| place(next) == least))
            .last()
    }
}

/// The lines of a file.
pub struct Lines<'a> {
    roster: Roster<'a>,
    path: PathBuf,
    file: BufReader<File>,
    /// Lines so far.
    number: usize,
    /// The places so far are below this.
    next: u64,
}

impl<'a> Lines<'a> {
    fn of(path: PathBuf, roster: Roster<'a>) -> Result<Self, String> {
        match File::open(&path) {
            Ok(file) => Ok(Self {
                roster,
                path,
                file: BufReader::new(file),
                number: 0,
                next: 0,
            }),
            Err(error) => Err(format!("{}: {error}", path.display())),
        }
    }

    /// The next line; none at the end.
    fn read(&mut self) -> Result<Option<(u64, ResultLine)>, String> {
        let mut text = String::new();
        let length = self.file.read_line(&mut text);
        if length.map_err(|error| error.to_string())? == 0 {
            return Ok(None);
        }
        let line = match ResultLine::from_json(&text) {
            Err(_) if !text.ends_with('\n') => return Ok(None),
            line => line.map_err(|error| error.to_string())?,
        };
        let (scenario, seed) = (&line.record.scenario, line.record.seed);
        let Some(place) = self.roster.place(&line) else {
            return Err(format!(
                "seed {seed} of {scenario} is not a run of this sweep"
            ));
        };
        if place < self.next {
            return Err(format!("seed {seed} of {scenario} is out of its order"));
        }
        self.next = place + 1;
        Ok(Some((place, line)))
    }
}

impl Iterator for Lines<'_> {
    type Item = Placed;

    fn next(&mut self) -> Option<Placed> {
        self.number += 1;
        let line = self.read().transpose()?;
        Some(line.map_err(|error| format!("{}:{}: {error}", self.path.display(), self.number)))
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::fake::info;
    use crate::lost;
    use crate::seeds::Seeds;

    fn line(name: &str, seed: u64) -> ResultLine {
        lost::line(name, seed, synod_check::verdict::CRASH, String::new())
    }

    /// What is read of these files.
    fn read(old: &str, new: Option<&str>) -> Result<Vec<ResultLine>, String> {
        let folder = tempfile::tempdir().expect("a folder");
        fs::write(folder.path().join(RESULTS), old).expect("writes");
        if let Some(new) = new {
            fs::write(folder.path().join(BESIDE), new).expect("writes");
        }
        let info = info(&["a", "b"], Seeds { start: 5, end: 12 }, None, None);
        results(folder.path(), &info)?
            .map(|line| line.map(|(_, line)| line))
            .collect()
    }

    fn text(lines: &[ResultLine]) -> String {
        lines.iter().map(|line| line.to_json() + "\n").collect()
    }

    #[test]
    fn a_run_that_is_written_twice_is_one() {
        let all = [line("a", 5), line("b", 5), line("a", 9)];
        // What an interrupted sweep had, and what was written again when it went on.
        let old = text(&[all[0].clone(), all[2].clone()]);
        assert_eq!(read(&old, Some(&text(&all[..2]))), Ok(all.to_vec()));
    }

    #[test]
    fn a_cut_last_line_is_left_out_and_a_bad_one_is_an_error() {
        let good = text(&[line("a", 6)]);
        let cut = format!("{good}{}", &good[..20]);
        assert_eq!(read(&cut, None), Ok(vec![line("a", 6)]));
        for (bad, why) in [
            ("nonsense\n".to_owned(), "expected"),
            (text(&[line("a", 5)]), "seed 5 of a is out of its order"),
            (text(&[line("a", 12)]), "seed 12 of a is not a run"),
        ] {
            let error = read(&format!("{good}{bad}{good}"), None).expect_err("a bad line");
            assert!(error.contains("results.jsonl:2: "), "{error}");
            assert!(error.contains(why), "{error}");
        }
        let first = text(&[line("a", 5)]);
        assert!(read("nonsense\n", Some(&first)).is_err());
    }
}
