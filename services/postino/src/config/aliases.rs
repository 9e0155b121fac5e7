//! Settings whose documented name differs from the name of their field. Both names are accepted.

use std::collections::BTreeMap;

use super::docs::{self, Section};

/// Each such setting's documented key, with its sections, and the name of its field.
pub(crate) fn all() -> Vec<(String, &'static str)> {
    let mut found = Vec::new();
    collect(&mut found, &docs::sections(), "", "Config");
    found
}

fn collect(
    found: &mut Vec<(String, &'static str)>,
    sections: &BTreeMap<&str, Section>,
    prefix: &str,
    kind: &str,
) {
    for field in sections.get(kind).into_iter().flat_map(|it| &it.fields) {
        if let Some(alias) = field.alias {
            found.push((format!("{prefix}{alias}"), field.name));
        } else if sections.contains_key(field.kind) {
            let prefix = format!("{prefix}{}.", field.name);
            collect(found, sections, &prefix, field.kind);
        }
    }
}

#[cfg(test)]
mod tests {
    use anyhow::Result;
    use postino_config::Layers;
    use toml::Table;

    use super::super::{Config, layers, reference, sample};
    use super::*;

    /// The section, the released key, the documented key, and a value that is not the default.
    const RENAMED: &str = "\
access letter_memory message_memory '99 MiB'
auth.throttle patience timeout '7s'
ingress letter_memory message_memory '99 MiB'
ingress letter_timeout message_timeout '7s'
ingress max_letter_line max_message_line '7 KiB'
ingress.rates network_letters network_messages 7
ingress.rates user_letters user_messages 7
queue active_letters active_messages 7
queue returned_letter returned_message '7 KiB'
queue settle_letters settle_messages 7
queue waiting_letters waiting_messages 7
queue.remote connection_letters connection_messages 7
store forward_patience forward_timeout '7s'
store upload_patience upload_timeout '7s'
store.placement move_patience move_timeout '7s'";

    /// The released key, the documented key and the value.
    fn renamed() -> impl Iterator<Item = (String, String, &'static str)> {
        RENAMED.lines().map(|line| {
            let [section, old, new, value] = Vec::from_iter(line.splitn(4, ' '))[..] else {
                panic!("{line}")
            };
            let key = |name| format!("{section}.{name}");
            (key(old), key(new), value)
        })
    }

    #[derive(Clone, Copy, Debug)]
    enum Layer {
        File,
        Environment,
        Set,
    }

    const LAYERS: [Layer; 3] = [Layer::File, Layer::Environment, Layer::Set];

    fn add(layers: Layers, layer: Layer, pairs: &[(&str, &str)]) -> Result<Layers> {
        let mut lines = pairs.iter().map(|(key, value)| format!("{key}={value}\n"));
        let variable = |(key, value): &(&str, &str)| {
            let name = format!("POSTINO__{}", key.replace('.', "__").to_uppercase());
            (name, (*value).to_owned())
        };
        Ok(match layer {
            Layer::File => layers.text("file", &lines.collect::<String>())?,
            Layer::Environment => layers.environment(pairs.iter().map(variable))?,
            Layer::Set => lines.try_fold(layers, |layers, line| layers.set(&line))?,
        })
    }

    #[test]
    fn both_names_work_in_every_layer() -> Result<()> {
        assert_eq!(all().len(), renamed().count());
        for (old, new, value) in renamed() {
            let expected: Config = toml::from_str(&format!("{old} = {value}"))?;
            assert_ne!(expected, Config::default(), "{old}");
            for layer in LAYERS {
                for key in [&old, &new] {
                    let found: Config = add(layers(), layer, &[(key, value)])?.build()?;
                    assert_eq!(found, expected, "{layer:?} {key}");
                }
            }
        }
        Ok(())
    }

    const OLD: &str = "ingress.rates.user_letters";
    const NEW: &str = "ingress.rates.user_messages";

    #[test]
    fn the_later_layer_wins_under_either_name() -> Result<()> {
        for (lower, upper) in [(0, 1), (0, 2), (1, 2)] {
            for (first, second) in [(OLD, NEW), (NEW, OLD)] {
                let layers = add(layers(), LAYERS[lower], &[(first, "1")])?;
                let config: Config = add(layers, LAYERS[upper], &[(second, "2")])?.build()?;
                assert_eq!(config.ingress.rates.user_letters, 2);
            }
        }
        let inline = add(
            layers(),
            Layer::Environment,
            &[("ingress.rates", "{user_messages=1}")],
        )?;
        let config: Config = add(inline, Layer::Set, &[(OLD, "2")])?.build()?;
        assert_eq!(config.ingress.rates.user_letters, 2);
        // A repeated --set of one name is no conflict.
        let config: Config = add(layers(), Layer::Set, &[(NEW, "1"), (NEW, "2")])?.build()?;
        assert_eq!(config.ingress.rates.user_letters, 2);
        Ok(())
    }

    #[test]
    fn both_names_in_one_layer_are_refused() -> Result<()> {
        let both = [(OLD, "1"), (NEW, "2")];
        let inline = [("ingress.rates", "{user_letters=1, user_messages=2}")];
        for layer in LAYERS {
            for pairs in [&both[..], &inline] {
                let built = add(layers(), layer, pairs)?.build::<Config>();
                let error = built.expect_err("both names").to_string();
                let expected = format!("{OLD} and {NEW} are the same setting");
                assert!(error.contains(&expected), "{layer:?}: {error}");
            }
        }
        Ok(())
    }

    #[test]
    fn a_bad_value_is_reported_under_the_name_that_was_written() -> Result<()> {
        for key in [OLD, NEW] {
            let built = add(layers(), Layer::File, &[(key, "'x'")])?.build::<Config>();
            let error = built.expect_err("no number").to_string();
            assert!(error.starts_with(&format!("file: {key}: ")), "{error}");
        }
        Ok(())
    }

    #[test]
    fn pages_use_the_documented_names_and_json_keeps_the_released_keys() -> Result<()> {
        let sample = serde_json::to_value(sample::sample()?.parse::<Table>()?)?;
        let json = serde_json::to_value(Config::default())?;
        let rows = serde_json::to_value(reference::settings()?)?;
        let rows = rows.as_array().expect("a list");
        let page = reference::reference()?;
        let pointer = |key: &str| format!("/{}", key.replace('.', "/"));
        for (old, new, _) in renamed() {
            let default = json.pointer(&pointer(&old)).expect("the released key");
            assert_eq!(sample.pointer(&pointer(&new)), Some(default), "{new}");
            assert_eq!(sample.pointer(&pointer(&old)), None);
            let row = rows.iter().find(|row| row["setting"] == old);
            assert_eq!(row.expect("a row")["name"], new);
            let start = format!("| `{new}` |");
            let line = page.lines().find(|line| line.starts_with(&start));
            assert!(line.expect("a row").contains(&format!("`{old}`")), "{new}");
        }
        for name in rows.iter().filter_map(|row| row["name"].as_str()) {
            assert!(
                !name.contains("letter") && !name.contains("patience"),
                "{name}"
            );
        }
        Ok(())
    }
}
