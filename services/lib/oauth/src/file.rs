//! Files that hold a token or a client secret.

use std::path::Path;

use postino_textfile::decode_exact;
use postino_types::Secret;
use serde_json::Value;
use tokio::io::AsyncReadExt as _;

use crate::{Error, is_token};

const MAX_SIZE: usize = 64 << 10;

/// The text of a file, without surrounding white space.
pub(crate) async fn secret(path: &Path) -> Result<Secret, Error> {
    let mut bytes = Vec::new();
    let read = async {
        let file = tokio::fs::File::open(path).await?;
        file.take(MAX_SIZE as u64 + 1).read_to_end(&mut bytes).await
    };
    match read.await {
        Ok(size) if size > MAX_SIZE => return Err(invalid(path, "the file is over 64 KiB")),
        Ok(_) => {}
        Err(error) => return Err(invalid(path, &error.to_string())),
    }
    let text = decode_exact(&bytes).map_err(|error| invalid(path, &error.to_string()))?;
    match text.trim_start_matches('\u{feff}').trim() {
        "" => Err(invalid(path, "the file is empty")),
        text => Ok(Secret::new(text)),
    }
}

/// The access token in a file: the token alone, or the JSON of a token endpoint or of the Azure CLI.
pub(crate) async fn token(path: &Path) -> Result<Secret, Error> {
    let text = secret(path).await?;
    let text = text.expose();
    let json: Option<Value> = serde_json::from_str(text).ok();
    let token = match &json {
        Some(Value::String(token)) => Some(token.as_str()),
        Some(Value::Object(keys)) => keys
            .get("access_token")
            .or(keys.get("accessToken"))
            .and_then(Value::as_str),
        _ if text.starts_with('{') => None,
        _ => Some(text.strip_prefix("Bearer ").unwrap_or(text)),
    };
    let why = "the file must hold one access token, or JSON with the key access_token";
    let token = token.filter(|token| is_token(token));
    token.map(Secret::new).ok_or_else(|| invalid(path, why))
}

fn invalid(path: &Path, why: &str) -> Error {
    Error::File {
        path: path.to_owned(),
        why: why.to_owned(),
    }
}
