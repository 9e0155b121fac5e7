//! The resource attributes of a role's spans (OpenTelemetry specification, "Resource SDK").

use opentelemetry::KeyValue;
use opentelemetry_sdk::Resource;
use percent_encoding::percent_decode_str;

use crate::Role;

/// The resource of a role's spans in `service`. The operator's name becomes `service.namespace`.
pub(super) fn of(
    role: Role,
    service: &'static str,
    variable: impl Fn(&str) -> Option<String>,
) -> Resource {
    let list = variable("OTEL_RESOURCE_ATTRIBUTES").unwrap_or_default();
    let pairs = list.split(',').filter_map(|pair| pair.split_once('='));
    let given: Vec<KeyValue> = pairs
        .map(|(key, value)| {
            let value = percent_decode_str(value.trim()).decode_utf8_lossy();
            KeyValue::new(key.trim().to_owned(), value.into_owned())
        })
        .collect();
    let listed_name = given.iter().rfind(|it| it.key.as_str() == "service.name");
    let namespace = variable("OTEL_SERVICE_NAME")
        .map(|name| name.trim().to_owned())
        .filter(|name| !name.is_empty())
        .or_else(|| listed_name.map(|it| it.value.to_string()));
    // A later value replaces an earlier one. The SDK's own reading of the list does not decode it.
    Resource::builder()
        .with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION")))
        .with_attributes(namespace.map(|name| KeyValue::new("service.namespace", name)))
        .with_attributes(given)
        .with_service_name(service)
        .with_attribute(KeyValue::new("service.instance.id", instance(role)))
        .build()
}

/// A name of this process's role that no other has: in a cluster the host is the pod.
fn instance(role: Role) -> String {
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    format!("{role}-{}@{}", std::process::id(), host.trim_end())
}

#[cfg(test)]
mod tests {
    use opentelemetry::Key;

    use super::*;

    #[test]
    fn the_variables_add_to_the_role_and_do_not_rename_it() {
        let namespace = "service.namespace";
        for (name, list, key, expected) in [
            ("", "", "service.version", env!("CARGO_PKG_VERSION")),
            ("", "", namespace, ""),
            ("staging", "service.name=x", "service.name", "postino-queue"),
            ("staging", "service.name=x", namespace, "staging"),
            ("", "service.name=x", namespace, "x"),
            ("staging", "service.namespace=mail", namespace, "mail"),
            ("", "odd, a = b%20c%2Cd=e+f ,", "a", "b c,d=e+f"),
        ] {
            let resource = of(Role::Queue, "postino-queue", |variable| match variable {
                "OTEL_SERVICE_NAME" => Some(name.to_owned()),
                _ => Some(list.to_owned()),
            });
            let value = resource.get(&Key::new(key)).map(|it| it.to_string());
            assert_eq!(value.unwrap_or_default(), expected, "{name} {list}");
        }
    }
}
