//! Error responses of S3 providers, with the status and code that they document or that users report.

/// An error response that the [`super::Proxy`] gives in place of the server's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Answer {
    /// The HTTP status.
    pub status: u16,
    /// The S3 error code.
    pub code: &'static str,
    /// The text beside it.
    pub message: &'static str,
}

impl Answer {
    /// Amazon S3, when it is overloaded.
    pub const SLOW_DOWN: Self = Self::new(503, "SlowDown", "Injected");
    /// Amazon S3, when a policy forbids the request.
    pub const ACCESS_DENIED: Self = Self::new(403, "AccessDenied", "Access Denied");
    /// Amazon S3, to a GET of an object in a Glacier storage class.
    pub const ARCHIVED: Self = Self::new(
        403,
        "InvalidObjectState",
        "The operation is not valid for the object's storage class",
    );
    /// Amazon S3, to a PUT without a checksum if the bucket has a default retention.
    pub const NO_CHECKSUM: Self = Self::new(
        400,
        "InvalidRequest",
        "Content-MD5 OR x-amz-checksum- HTTP header is required for Put Object requests with Object \
         Lock parameters",
    );
    /// Backblaze B2, to a PUT with `If-None-Match`.
    pub const NOT_IMPLEMENTED: Self = Self::new(
        501,
        "NotImplemented",
        "A header you provided implies functionality that is not implemented",
    );
    /// MinIO, to a DELETE of a locked object.
    pub const LOCKED: Self = Self::new(
        400,
        "InvalidRequest",
        "Object is WORM protected and cannot be overwritten",
    );
    /// Amazon S3, if the client's clock is more than 15 minutes off.
    pub const SKEWED: Self = Self::new(
        403,
        "RequestTimeTooSkewed",
        "The difference between the request time and the current time is too large.",
    );
    /// Amazon S3, if an upload stalls.
    pub const STALLED: Self = Self::new(
        400,
        "RequestTimeout",
        "Your socket connection to the server was not read from or written to within the timeout \
         period.",
    );

    /// Any other response.
    pub const fn new(status: u16, code: &'static str, message: &'static str) -> Self {
        Self {
            status,
            code,
            message,
        }
    }

    pub(super) fn response(self) -> String {
        let (status, code, message) = (self.status, self.code, self.message);
        let body = format!(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
             <Error><Code>{code}</Code><Message>{message}</Message></Error>"
        );
        let head = format!("HTTP/1.1 {status} Error\r\nConnection: close");
        format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len())
    }
}
