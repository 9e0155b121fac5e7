//! Sorts rows by size in bounded memory: sorted runs go to temporary files, and are merged at the end.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, BufWriter, Seek as _, Write as _};

use serde_json::Value;

/// A row in JSON, after its size, which may be unknown.
type Line = (Option<u64>, String);
type Run = Box<dyn Iterator<Item = io::Result<String>>>;

/// Rows, largest first. Equal ones keep their order, and those without a size come last.
pub(super) struct Sorted {
    in_memory: usize,
    lines: Vec<Line>,
    files: Vec<File>,
}

impl Sorted {
    pub(super) fn new(in_memory: usize) -> Self {
        Self {
            in_memory,
            lines: Vec::new(),
            files: Vec::new(),
        }
    }

    pub(super) fn add(&mut self, size: Option<u64>, row: &Value) -> io::Result<()> {
        self.lines
            .push((size, serde_json::to_string(&(size, row))?));
        if self.lines.len() >= self.in_memory {
            let mut file = BufWriter::new(tempfile::tempfile()?);
            for line in self.take_run() {
                writeln!(file, "{line}")?;
            }
            let mut file = file.into_inner()?;
            file.rewind()?;
            self.files.push(file);
        }
        Ok(())
    }

    fn take_run(&mut self) -> Vec<String> {
        self.lines.sort_by_key(|(size, _)| Reverse(*size));
        self.lines.drain(..).map(|(_, line)| line).collect()
    }

    /// Calls `each` with all rows.
    pub(super) fn finish(mut self, mut each: impl FnMut(Value)) -> io::Result<()> {
        let last = self.take_run();
        let mut runs: Vec<Run> = Vec::new();
        for file in self.files {
            runs.push(Box::new(BufReader::new(file).lines()));
        }
        runs.push(Box::new(last.into_iter().map(Ok)));
        let (mut heads, mut order) = (vec![Value::Null; runs.len()], BinaryHeap::new());
        let mut used = Vec::from_iter(0..runs.len());
        loop {
            for run in used.drain(..) {
                if let Some(line) = runs[run].next() {
                    let (size, row): (Option<u64>, Value) = serde_json::from_str(&line?)?;
                    heads[run] = row;
                    order.push((size, Reverse(run)));
                }
            }
            let Some((_, Reverse(run))) = order.pop() else {
                return Ok(());
            };
            each(heads[run].take());
            used.push(run);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn files_give_the_same_order_as_memory() {
        let row = |number: u64| {
            let size = Some(number * 7 % 11).filter(|size| *size > 0);
            (size, json!({ "number": number, "name": "two\nlines" }))
        };
        let rows = Vec::from_iter((0..100).map(row));
        let mut expected = rows.clone();
        expected.sort_by_key(|(size, _)| Reverse(*size));
        let expected = Vec::from_iter(expected.into_iter().map(|(_, row)| row));
        for in_memory in [7, 50, 1000] {
            let (mut sorted, mut found) = (Sorted::new(in_memory), Vec::new());
            for (size, row) in &rows {
                sorted.add(*size, row).unwrap();
                assert!(sorted.lines.len() < in_memory);
            }
            sorted.finish(|row| found.push(row)).unwrap();
            assert_eq!(found, expected);
        }
    }
}
