//! Resolves subaddresses with a delimiter other than `+` from the cached directory.

use postino_proto::store::v1::{PastHolders, RecordKind};
use postino_resolver::{Name, Purpose, Subaddress, Walk};
use postino_types::EmailAddress;

use crate::{CallError, StoreClient};

impl StoreClient {
    /// The plus form of a hosted address that is not in the directory. The longest name before a delimiter
    /// wins. A name that had a holder is never split, so a removed `anne-marie@` does not lead to `anne@`.
    ///
    /// In a split domain, the caller must know that the old server does not have the address.
    #[postino_boxed::boxed]
    pub async fn plus_form(
        &self,
        address: &EmailAddress,
    ) -> Result<Option<EmailAddress>, CallError> {
        let Some(subaddress) = Subaddress::new(address, &self.0.directory.delimiters) else {
            return Ok(None);
        };
        let whole = self.cached_lookup(address.folded()).await?;
        if !whole.domain_is_local || whole.entry.is_some() {
            return Ok(None);
        }
        let names = subaddress.names();
        let found = self.cached_lookups(names).await?;
        // A deferred alias keeps its subaddresses from the catch-all.
        let listed = found
            .iter()
            .position(|it| it.entry.is_some() || it.deferred.is_some());
        let Some((place, form)) = listed.and_then(|it| Some((it, subaddress.plus_form(it)?)))
        else {
            return Ok(None);
        };
        if found.iter().take(place).any(|it| it.stale) {
            let why = "shard 0 has no quorum, and a longer name may exist";
            return Err(CallError::Unavailable(why.to_owned()));
        }
        for name in names.iter().take(place) {
            let key = PastHolders::key(name);
            let past = self.cached_record(RecordKind::Cluster, &key).await?;
            if past.is_some() {
                return Ok(None);
            }
        }
        Ok(Some(form.clone()))
    }

    /// The plus form of an address, or else the address. In a split domain it is always the address, which may
    /// be a user's at the old server.
    #[postino_boxed::boxed]
    pub async fn with_plus_tag(&self, address: &EmailAddress) -> Result<EmailAddress, CallError> {
        if let Some(form) = self.plus_form(address).await?
            && self.cached_lookup(address.folded()).await?.split.is_none()
        {
            return Ok(form);
        }
        Ok(address.clone())
    }

    /// Starts a walk at an address from a message or a user, whose tag may follow any delimiter.
    pub async fn start_walk(
        &self,
        address: &EmailAddress,
        purpose: Purpose,
    ) -> Result<Walk, CallError> {
        let address = self.with_plus_tag(address).await?;
        Ok(Walk::new(Name::from(&address), purpose))
    }
}
