//! The rules for a token's claims.

use postino_proto::admin::v1::SsoProvider;
use postino_proto::routing::v1::ProviderUser;
use postino_types::EmailAddress;
use serde_json::Value;
use tonic::Status;

use super::http::excerpt;
use super::refused;

/// OpenID Connect Core section 2.
const MAX_SUBJECT: usize = 255;

/// The issuer that a JWT names; `None` for an opaque token. It only selects the provider.
pub(super) fn unverified_issuer(token: &str) -> Option<String> {
    let claims: Value = jsonwebtoken::dangerous::insecure_decode_claims(token).ok()?;
    claims["iss"].as_str().map(str::to_owned)
}

/// A JSON object that the provider has signed or sent.
pub(super) struct Claims(pub(super) Value);

impl Claims {
    fn has(&self, name: &str) -> bool {
        !self.0[name].is_null()
    }

    /// Introspection need not give an audience. The token is then for its client.
    fn audiences(&self) -> &[Value] {
        match &self.0["aud"] {
            Value::Array(all) => all,
            Value::Null => std::slice::from_ref(&self.0["client_id"]),
            one => std::slice::from_ref(one),
        }
    }

    fn is_for(&self, audience: &str) -> bool {
        self.audiences().iter().any(|own| own == audience)
    }

    /// OpenID Connect Core section 3.1.3.7.
    pub(super) fn check_id_token(&self, client_id: &str, nonce: &str) -> Result<(), Status> {
        if !self.is_for(client_id) || (self.has("azp") && self.0["azp"] != client_id) {
            return Err(refused("the ID token is for another client"));
        }
        match self.0["nonce"] == nonce {
            true => Ok(()),
            false => Err(refused("the ID token has another nonce")),
        }
    }

    /// Refuses ID, refresh and logout tokens, and tokens that need a proof of possession.
    pub(super) fn check_access_token(&self) -> Result<(), Status> {
        let kinds = ["typ", "token_type", "token_use"].map(|name| self.0[name].as_str());
        let is_access = |kind: &str| {
            ["bearer", "access", "access_token"]
                .iter()
                .any(|it| it.eq_ignore_ascii_case(kind))
        };
        let has_scope = self.has("scope") || self.has("scp");
        let is_id_token = !has_scope && (self.has("nonce") || self.has("at_hash"));
        let is_other = is_id_token || self.has("events") || self.has("cnf");
        match !is_other && kinds.into_iter().flatten().all(is_access) {
            true => Ok(()),
            false => Err(refused("the token is not a bearer access token")),
        }
    }

    /// Takes the address and the name from a UserInfo response (OpenID Connect Core section 5.3.2).
    pub(super) fn with_user_info(
        mut self,
        info: &Value,
        provider: &SsoProvider,
    ) -> Result<Self, Status> {
        if !self.has("sub") || info["sub"] != self.0["sub"] {
            return Err(refused("the UserInfo response is about another user"));
        }
        for name in [&*provider.address_claim, "email_verified", "name"] {
            if let Some(value) = info.get(name) {
                self.0[name] = value.clone();
            }
        }
        Ok(self)
    }

    /// The user's folded address.
    pub(super) fn address(&self, provider: &SsoProvider) -> Result<String, Status> {
        let (claim, verified) = (&provider.address_claim, &self.0["email_verified"]);
        let address = self.0[claim]
            .as_str()
            .and_then(|text| text.parse::<EmailAddress>().ok());
        let address =
            address.ok_or_else(|| refused(format!("the claim {claim} has no address")))?;
        match claim == "email" && (verified == false || verified == "false") {
            true => Err(refused(format!("the provider has not verified {address}"))),
            false => Ok(address.folded()),
        }
    }

    /// The user, if the token is for an audience of `provider`.
    pub(super) fn user(
        &self,
        provider: &SsoProvider,
        address: String,
    ) -> Result<ProviderUser, Status> {
        if !provider
            .audiences
            .iter()
            .chain([&provider.client_id])
            .any(|it| self.is_for(it))
        {
            let audiences = excerpt(&Value::from(self.audiences()).to_string());
            return Err(refused(format!("the token's audience is {audiences}")));
        }
        // Entra ID gives each application another `sub`. Its `oid` is the same for all.
        let is_entra = self.has("oid") && self.has("tid");
        let subject = self.0[if is_entra { "oid" } else { "sub" }].as_str();
        let subject = subject.filter(|subject| (1..=MAX_SUBJECT).contains(&subject.len()));
        Ok(ProviderUser {
            issuer: provider.issuer.clone(),
            subject: subject
                .ok_or_else(|| refused("the token has no subject"))?
                .to_owned(),
            address,
            expires_ms: self.0["exp"].as_u64().unwrap_or(0).saturating_mul(1000),
            name: excerpt(self.0["name"].as_str().unwrap_or_default()),
            create_account: provider.create_accounts,
        })
    }
}
