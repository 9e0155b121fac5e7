//! What the gate needs to know about one call.

use postino_proto::admin::v1::AuditArgument;
use postino_proto::calls::{Audit, Call, FieldPolicy};

use crate::audit::{Arguments, How, Shown, account_arguments, argument};

/// The policy of a request's field, and the addresses or domains in it.
pub type Claim = (FieldPolicy, Vec<String>);

/// A request whose fields have a policy.
pub trait Stated: Arguments {
    /// What must be within an administrator's scope.
    fn claims(&self) -> Vec<Claim>;
}

/// One call, without the type of its request.
pub struct Entry {
    pub(super) call: &'static Call,
    /// `None`: it is not recorded.
    pub(super) how: Option<How>,
    pub(super) arguments: Vec<AuditArgument>,
    pub(super) claims: Vec<Claim>,
}

impl Entry {
    /// A call with the arguments and claims of its request.
    pub fn stated(call: &'static Call, request: &dyn Stated) -> Self {
        Self {
            call,
            how: how(call, request.is_first_page()),
            arguments: request.arguments(),
            claims: request.claims(),
        }
    }

    /// A call whose request the gate does not read: a stream, or one that its handler checks.
    pub fn unstated(call: &'static Call, _request: &impl Sized) -> Self {
        Self {
            call,
            how: how(call, true),
            arguments: Vec::new(),
            claims: Vec::new(),
        }
    }

    /// An action as its handler describes it. The handler checks the scope.
    pub fn described(call: &'static Call, how: How, arguments: Vec<AuditArgument>) -> Self {
        Self {
            call,
            how: Some(how),
            arguments,
            claims: Vec::new(),
        }
    }
}

fn how(call: &Call, is_first_page: bool) -> Option<How> {
    match call.audit? {
        Audit::EachTime => Some(How::EachTime),
        Audit::Paged if is_first_page => Some(How::Anew),
        Audit::Paged | Audit::Once | Audit::PerAccount => Some(How::Once),
        Audit::ByHandler => None,
    }
}

/// A field with one name, or several.
trait Names {
    fn names(&self) -> Vec<String>;
}

impl Names for String {
    fn names(&self) -> Vec<String> {
        vec![self.clone()]
    }
}

impl Names for Vec<String> {
    fn names(&self) -> Vec<String> {
        self.clone()
    }
}

/// Implements [`Arguments`] for requests without a `summary`, and [`Stated`] for all.
macro_rules! requests {
    (
        fields { $($message:ty { $($shown:ident,)* } $(after $cursor:ident)?;)* }
        accounts { $($of_account:ty;)* }
        claims { $($checked:ty { $($claimed:ident: $policy:ident,)* };)* }
    ) => {
        $(
            impl Arguments for $message {
                fn arguments(&self) -> Vec<AuditArgument> {
                    vec![$(argument(stringify!($shown), &self.$shown.shown())),*]
                }
                $(
                    fn is_first_page(&self) -> bool {
                        self.$cursor == Self::default().$cursor
                    }
                )?
            }
        )*
        $(
            impl Arguments for $of_account {
                fn arguments(&self) -> Vec<AuditArgument> {
                    account_arguments(self.account)
                }
            }
        )*
        $(
            impl Stated for $checked {
                fn claims(&self) -> Vec<Claim> {
                    vec![$((FieldPolicy::$policy, self.$claimed.names())),*]
                }
            }
        )*
    };
}

postino_proto::gated_requests!(requests);
