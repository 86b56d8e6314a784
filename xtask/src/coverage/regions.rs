//! Reads the output of `llvm-cov export`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, Result};
use serde::Deserialize;

/// A line and a column, which both count from 1.
pub(super) type Position = (usize, usize);
/// Whether each region was reached, by its start and its end.
pub(super) type FileRegions = BTreeMap<(Position, Position), bool>;

/// The kind of a region that has code, unlike a gap or an expansion.
const CODE: usize = 0;

#[derive(Deserialize)]
struct Export {
    data: [Program; 1],
}

#[derive(Deserialize)]
struct Program {
    functions: Vec<Function>,
}

#[derive(Deserialize)]
struct Function {
    filenames: Vec<PathBuf>,
    regions: Vec<[usize; 8]>,
}

/// Returns the regions of each file. A region of a generic function is reached if any instance has reached it.
pub(super) fn parse(json: &str) -> Result<BTreeMap<PathBuf, FileRegions>> {
    let Export { data: [program] } =
        serde_json::from_str(json).context("unknown output of llvm-cov")?;
    let mut files = BTreeMap::<_, FileRegions>::new();
    for Function { filenames, regions } in program.functions {
        for [line, column, end_line, end_column, count, file, _, kind] in regions {
            if let Some(path) = filenames.get(file).filter(|_| kind == CODE) {
                let regions = files.entry(path.clone()).or_default();
                *regions
                    .entry(((line, column), (end_line, end_column)))
                    .or_default() |= count > 0;
            }
        }
    }
    Ok(files)
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_instances_of_a_function_are_merged() {
        let json = r#"{"data": [{"functions": [
            {"filenames": ["a.rs"], "regions": [[1,1,1,9,5,0,0,0], [2,1,2,9,0,0,0,0], [3,1,3,9,0,0,0,3]]},
            {"filenames": ["a.rs"], "regions": [[1,1,1,9,0,0,0,0], [2,1,2,9,0,0,0,0]]}
        ]}]}"#;
        let regions = [(((1, 1), (1, 9)), true), (((2, 1), (2, 9)), false)];
        assert_eq!(
            super::parse(json).unwrap(),
            [("a.rs".into(), regions.into())].into()
        );
    }
}
