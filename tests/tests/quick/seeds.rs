//! A seed reproduces the generated input of every test.

use std::fs;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::process::top;
use postino_tests::seed;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

#[test]
fn cargo_sets_the_seed() -> Result<()> {
    let seed = seed::selected().context("no seed; run cargo within the repository")?;
    assert_eq!(ProptestConfig::default().rng_seed, RngSeed::Fixed(seed));
    Ok(())
}

/// Runs itself in child processes, which print what they generate.
#[test]
fn a_seed_reproduces_properties_and_messages() -> Result<()> {
    const CHILD: &str = "PRINT_GENERATED_INPUT";
    if std::env::var_os(CHILD).is_some() {
        proptest!(ProptestConfig::with_cases(1), |(number: u128)| eprintln!("{number}"));
        eprintln!("{}", seed::case(1).u64(..));
        eprintln!("{}", fresh_id());
        eprintln!(
            "{}",
            letter("id", "a@b.test", "c@d.test", 300).escape_ascii()
        );
        return Ok(());
    }
    let generate = |seed: &str| -> Result<Vec<String>> {
        let name = "seeds::a_seed_reproduces_properties_and_messages";
        let output = Command::new(std::env::current_exe()?)
            .args(["--exact", name, "--nocapture"])
            .envs([(CHILD, "1"), ("PROPTEST_RNG_SEED", seed)])
            .output()?;
        let printed = String::from_utf8(output.stderr)?;
        ensure!(output.status.success(), "{printed}");
        Ok(printed.lines().map(str::to_owned).collect())
    };
    let (first, other) = (generate("1")?, generate("2")?);
    assert_eq!((first.len(), other.len()), (4, 4), "{first:?}");
    assert_eq!(first, generate("1")?);
    for (first, other) in first.iter().zip(&other) {
        assert_ne!(first, other);
    }
    Ok(())
}

/// fastrand's global generator has no seed. Tests may take only unique ids from it, as `u64(..)`.
#[test]
fn tests_do_not_draw_from_the_global_generator() -> Result<()> {
    let mut open = vec![
        top().join("services"),
        top().join("tests/src"),
        top().join("tests/tests"),
    ];
    let (mut checked, mut unseeded) = (0, Vec::new());
    while let Some(path) = open.pop() {
        let name = path.strip_prefix(top())?.display().to_string();
        if path.is_dir() && !path.ends_with("node_modules") {
            for entry in fs::read_dir(&path)? {
                open.push(entry?.path());
            }
        } else if name.ends_with(".rs") && !name.contains("/seed") {
            let source = fs::read_to_string(&path)?;
            let inline = source.split_once("#[cfg(test)]\nmod tests {");
            let tests = match name.contains("tests/") || name.ends_with("tests.rs") {
                true => source.as_str(),
                false => inline.map_or("", |(_, tests)| tests),
            };
            checked += usize::from(!tests.is_empty());
            let lines = tests.lines().filter(|line| is_unseeded(line));
            unseeded.extend(lines.map(|line| format!("{name}: {}", line.trim())));
        }
    }
    assert!(checked > 100, "only {checked} files have tests");
    assert!(
        unseeded.is_empty(),
        "use `seed::fork` or `Rng::with_seed`: {unseeded:#?}"
    );
    Ok(())
}

fn is_unseeded(line: &str) -> bool {
    let mut calls = line.split("fastrand::").skip(1);
    line.contains("Rng::new(")
        || calls.any(|call| !call.starts_with("Rng") && !call.starts_with("u64(..)"))
}
