//! Gives the methods of tonic's server traits default bodies, so that a released service can grow.
//!
//! tonic's own option for this also replaces the associated stream types, which are released. A method
//! that returns a stream needs such a type, so a new one belongs in a new service.

const BODY: &str = " { Err(crate::unary::unimplemented()) }";

/// Returns the changed source, and the number of methods that got a body.
pub(crate) fn add(source: &str) -> (String, usize) {
    let (mut result, mut added) = (String::with_capacity(source.len()), 0);
    let (mut in_trait, mut signature) = (false, None::<String>);
    for line in source.lines() {
        in_trait = line.starts_with("    pub trait ") || (in_trait && line != "    }");
        if in_trait && line.trim_start().starts_with("async fn ") {
            signature = Some(String::new());
        }
        if let Some(text) = &mut signature {
            text.push_str(line);
        }
        match signature.take_if(|text| text.ends_with(';')) {
            Some(text) if !text.contains("Self::") => {
                result.extend([line.trim_end_matches(';'), BODY]);
                added += 1;
            }
            _ => result.push_str(line),
        }
        result.push('\n');
    }
    (result, added)
}
