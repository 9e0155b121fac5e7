//! `/learnspam` and `/learnham`: training the classifier.

use std::time::Duration;

use bytes::Bytes;
use http::HeaderMap;
use http::header::HeaderValue;
use postino_types::Secret;

use crate::request::{Request, Response};
use crate::{Endpoint, Error};

/// The class that a message is learned as.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    /// Unwanted mail.
    Spam,
    /// Wanted mail.
    Ham,
}

/// The result of training.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Learned {
    /// The classifier has learned the message.
    Yes,
    /// rspamd has declined: it knows the message already, or the message is too short.
    Skipped,
}

impl Learned {
    fn parse(response: &Response) -> Result<Self, Error> {
        match response.status.as_u16() {
            200 => Ok(Self::Yes),
            204 | 208 => Ok(Self::Skipped),
            // The status depends on rspamd's backend.
            _ if response.explanation().contains("already learned") => Ok(Self::Skipped),
            _ => Err(response.error()),
        }
    }
}

/// A training request in progress.
pub struct Lesson(Request);

impl Lesson {
    /// Starts a request at a controller worker. `timeout` limits each wait for rspamd.
    pub fn start(
        endpoint: &Endpoint,
        class: Class,
        password: Option<&Secret>,
        timeout: Duration,
    ) -> Result<Self, Error> {
        let mut headers = HeaderMap::new();
        if let Some(password) = password {
            let value = HeaderValue::from_bytes(password.expose().as_bytes());
            let mut value = value.map_err(|_| Error::Password)?;
            value.set_sensitive(true);
            headers.insert("password", value);
        }
        let path = match class {
            Class::Spam => "/learnspam",
            Class::Ham => "/learnham",
        };
        Ok(Self(Request::start(endpoint, path, headers, timeout)))
    }

    /// Sends the next part of the message. After an error the request has failed.
    pub async fn send(&mut self, chunk: Bytes) -> Result<(), Error> {
        self.0.send(chunk).await
    }

    /// Ends the message and waits for the result.
    pub async fn finish(self) -> Result<Learned, Error> {
        Learned::parse(&self.0.finish().await?)
    }
}
