//! What the whole system does on this machine, in figures: real processes, real clients. What
//! needs no processes is measured in `services/store/benches/figures`.

pub mod backlog;
pub mod failover;
#[path = "../../../services/store/benches/figures/goals.rs"]
mod goals;
pub mod idle;
pub mod mailbox;
mod meter;
#[path = "../../../services/store/benches/figures/report.rs"]
mod report;
#[path = "../../../services/store/benches/figures/space.rs"]
mod space;
pub mod tracking;

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::goals::Goal;
    use super::report::{medians, quantile, rounded};

    #[test]
    fn the_readme_lists_the_goals() {
        let page = include_str!("../../README.md");
        let [small, large] = [Goal::SmallProposals, Goal::LargeProposals].map(Goal::number);
        let [kill, median] = [Goal::Kill, Goal::KillMedian].map(|goal| goal.number() / 1e3);
        let [written, drain] = [Goal::Written, Goal::Drain].map(Goal::number);
        let [idle, mailbox] = [Goal::Idle, Goal::Mailbox].map(Goal::number);
        for goal in [
            format!("| {small} of RocksDB's up to 16 writers and 10 KiB, {large} beyond |"),
            format!("| at most {written}, compaction included |"),
            format!("accepting again within {kill} s (median: {median} s) |"),
            format!("| accepting again within {drain} ms |"),
            format!("| at most {idle} % of a core for each |"),
            format!("| each operation at most {mailbox} x its cost at 1,000 |"),
        ] {
            assert!(page.contains(&goal), "{goal}");
        }
    }

    #[test]
    fn quantiles_are_values_that_were_measured() {
        let values = || (1..=20).rev().map(f64::from);
        let found = [0.0, 0.5, 0.51, 0.95, 0.99, 1.0].map(|share| quantile(values(), share));
        assert_eq!(found, [1.0, 10.0, 11.0, 19.0, 20.0, 20.0]);
        assert!(quantile([], 0.5).is_nan());
    }

    #[test]
    fn each_column_has_its_own_median() {
        let rounds = [[1.0, 30.0], [3.0, 10.0], [2.0, 20.0]];
        assert_eq!(medians(&rounds), [json!(2.0), json!(20.0)]);
    }

    #[test]
    fn numbers_keep_the_digits_that_count() {
        let found = [1234.5, 12.345, 1.2345, 0.012345].map(rounded);
        assert_eq!(
            found,
            [json!(1235), json!(12.3), json!(1.23), json!(0.0123)]
        );
        assert_eq!(rounded(f64::NAN), Value::Null);
    }
}
