//! Errors as DAV responses.

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use postino_client::CallError;
use postino_dav::Refusal;
use postino_dav::multistatus::href;
use postino_dav::xml::{CALDAV, CARDDAV, DAV, Element, Name};
use postino_groupware::Error;
use postino_web_login::Problem;

use crate::folder::Folder;
use crate::{method, response};

pub(crate) type Result<T> = std::result::Result<T, Failure>;

/// Why a request failed.
#[derive(Debug)]
pub(crate) struct Failure(pub(crate) Refusal);

impl Failure {
    pub(crate) fn new(status: u16, message: impl Into<String>) -> Self {
        Self(Refusal::new(status, message))
    }

    pub(crate) fn failed(condition: Name<'static>, message: impl Into<String>) -> Self {
        Self(Refusal::failed(condition, message))
    }

    pub(crate) fn not_found() -> Self {
        Self::new(404, "The resource does not exist.")
    }

    pub(crate) fn forbidden(message: impl Into<String>) -> Self {
        Self::failed((DAV, "need-privileges"), message)
    }

    pub(crate) fn is_not_found(&self) -> bool {
        self.0.status() == 404
    }

    /// For a write whose collection is missing (RFC 4918 section 9.7.1).
    pub(crate) fn without_parent(self) -> Self {
        match self.is_not_found() {
            true => Self::new(409, "The collection does not exist."),
            false => self,
        }
    }

    /// The preconditions of RFC 4791 section 5.3.2.1 and RFC 6352 section 6.3.2.1.
    pub(crate) fn of_write(error: Error, target: &Folder) -> Self {
        let (namespace, message) = (target.namespace(), error.to_string());
        let local = match &error {
            Error::UidConflict(name) => {
                let condition = Element::new((namespace, "no-uid-conflict"));
                let condition = condition.with(href(target.href_of(name)));
                return Self(Refusal::new(409, message).because(condition));
            }
            Error::TooLarge(_) => "max-resource-size",
            Error::InvalidData(_) | Error::InvalidObject(_) | Error::UnsupportedComponent(_)
                if namespace == CARDDAV =>
            {
                "valid-address-data"
            }
            _ => return error.into(),
        };
        Self::failed((namespace, local), message)
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let message = error.to_string();
        let calendar = |local| Self::failed((CALDAV, local), &message);
        match error {
            Error::NotFound => Self::not_found(),
            Error::Exists | Error::Precondition => Self::new(412, message),
            Error::Forbidden(_) => Self::forbidden(message),
            Error::OverQuota => {
                let condition = Element::new((DAV, "quota-not-exceeded"));
                Self(Refusal::new(507, message).because(condition))
            }
            Error::TooLarge(_) | Error::TooMany(_) => Self::new(507, message),
            Error::TooManyAttendees => calendar("max-attendees-per-instance"),
            Error::InvalidData(_) => calendar("valid-calendar-data"),
            Error::InvalidObject(_) => calendar("valid-calendar-object-resource"),
            Error::UnsupportedComponent(_) => calendar("supported-calendar-component"),
            Error::AttendeeChange(_) => calendar("allowed-attendee-scheduling-object-change"),
            Error::DuplicateMeeting => calendar("unique-scheduling-object-resource"),
            Error::RoomBusy(_) | Error::UidConflict(_) => Self::new(409, message),
            Error::SendingLimit(_) => Self::new(429, message),
            Error::Store(error) => error.into(),
            error if error.is_temporary() => Self::new(503, message),
            _ => Self::new(400, message),
        }
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Self(refusal)
    }
}

impl From<Problem> for Failure {
    fn from(problem: Problem) -> Self {
        Self::new(problem.status().as_u16(), problem.detail())
    }
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Self {
        match Problem::from(error) {
            // Such as a write during an upgrade. After a 4xx, clients discard the user's change.
            problem if problem.status() == StatusCode::CONFLICT => Self::new(503, problem.detail()),
            problem => problem.into(),
        }
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.0.status());
        let status = status.unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let mut response = response::xml(status, self.0.to_document());
        let (name, value) = match self.0.status() {
            // Only Basic: some clients start OAuth, or give up, if they also see Bearer.
            401 => (
                header::WWW_AUTHENTICATE,
                "Basic realm=\"Postino\", charset=\"UTF-8\"",
            ),
            405 => (header::ALLOW, method::ALLOW),
            429 => (header::RETRY_AFTER, "60"),
            503 => (header::RETRY_AFTER, "5"),
            _ => return response,
        };
        response
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
        response
    }
}
