//! The Rust names of what the `.proto` files declare.

use protox::prost_reflect::{MessageDescriptor, MethodDescriptor, ServiceDescriptor};

/// `AddDomain` as `add_domain`.
pub(crate) fn snake(name: &str) -> String {
    let mut result = String::new();
    for character in name.chars() {
        if character.is_ascii_uppercase() && !result.is_empty() {
            result.push('_');
        }
        result.push(character.to_ascii_lowercase());
    }
    result
}

/// `EACH_TIME` as `EachTime`.
pub(crate) fn variant(name: &str) -> String {
    let word = |word: &str| word[..1].to_owned() + &word[1..].to_lowercase();
    name.split('_').map(word).collect()
}

/// `postino.admin.v1` as `admin`.
pub(crate) fn module(package: &str) -> &str {
    let name = package.trim_start_matches("postino.");
    name.trim_end_matches(".v1")
}

/// The path of a message below the crate's root.
pub(crate) fn message(message: &MessageDescriptor) -> String {
    format!("{}::v1::{}", module(message.package_name()), message.name())
}

/// The path of a service's descriptions below `calls`.
pub(crate) fn table(service: &ServiceDescriptor) -> String {
    let name = snake(service.name()).to_uppercase();
    format!("{}::{name}", module(service.package_name()))
}

/// The path of a call's description below `calls`.
pub(crate) fn call(method: &MethodDescriptor) -> String {
    let table = table(method.parent_service());
    format!("{table}.{}", snake(method.name()))
}
