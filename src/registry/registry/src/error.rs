//! The errors of the REST API, with Confluent's codes.

/// The first three digits are the HTTP status.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Code {
    BadRequest = 400,
    Unauthorized = 401,
    NotFound = 404,
    MethodNotAllowed = 405,
    NoBody = 422,
    Unavailable = 503,
    Forbidden = 40301,
    SubjectNotFound = 40401,
    VersionNotFound = 40402,
    SchemaNotFound = 40403,
    SubjectSoftDeleted = 40404,
    SubjectNotSoftDeleted = 40405,
    VersionSoftDeleted = 40406,
    VersionNotSoftDeleted = 40407,
    NoConfig = 40408,
    NoMode = 40409,
    KeyNotFound = 40470,
    KeyNotSoftDeleted = 40471,
    KeySoftDeleted = 40472,
    Incompatible = 40901,
    KeyExists = 40971,
    InvalidSchema = 42201,
    InvalidVersion = 42202,
    InvalidLevel = 42203,
    InvalidMode = 42204,
    NotPermitted = 42205,
    Referenced = 42206,
    InvalidSubject = 42208,
    TooLarge = 42209,
    InvalidRuleSet = 42210,
    ContextNotEmpty = 42211,
    InvalidKey = 42271,
    KeyReferenced = 42272,
    Store = 50001,
    TimedOut = 50002,
    KeyGeneration = 50070,
    /// The brokers must be asked about further permissions. No client sees it.
    Undecided = 50099,
}

impl Code {
    pub fn status(self) -> u16 {
        let code = self as u16;
        if code < 1000 { code } else { code / 100 }
    }

    pub fn with(self, message: impl Into<String>) -> ApiError {
        ApiError {
            code: self,
            message: message.into(),
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ApiError {
    pub code: Code,
    pub message: String,
}

pub(crate) type Result<T> = std::result::Result<T, ApiError>;
