//! `SieveScript/set` (RFC 9661 section 2.4).

use postino_client::StoreClient;
use postino_jmap::set::{Checks, Set, SetResponse, check_properties, property};
use postino_jmap::{Arguments, MethodError, Object, SetError, id};
use postino_proto::store::v1::script_change::Change;
use postino_proto::store::v1::script_refusal::Reason;
use postino_proto::store::v1::{
    Account, ChangeScriptsRequest, ListScriptsRequest, PutScript, RenameScript, ScriptInfo,
    ScriptKey, ScriptRefusal, ScriptSet,
};
use serde_json::{Value, json};

use super::{PROPERTIES, blob_id, invalid_sieve, object, source};
use crate::call::{Call, Outcome};
use crate::failure::{failed, refused};

/// An account's scripts and vacation response, as of the last read or change.
pub(crate) struct Scripts {
    pub(crate) set: ScriptSet,
    /// Whether a change by another client makes ours fail.
    is_conditional: bool,
}

impl Scripts {
    pub(crate) async fn read(call: &Call) -> Result<Self, MethodError> {
        Self::of(call.store(), call.account()).await
    }

    pub(crate) async fn of(store: &StoreClient, account: Account) -> Result<Self, MethodError> {
        let account = Some(account);
        let set = store.list_scripts(ListScriptsRequest { account });
        Ok(Self {
            set: set.await.map_err(failed)?,
            is_conditional: false,
        })
    }

    pub(crate) fn state(&self) -> String {
        self.set.version.to_string()
    }

    /// Checks `ifInState` now and with each change.
    pub(crate) fn expect(&mut self, set: &Set) -> Result<(), MethodError> {
        self.is_conditional = set.if_in_state.is_some();
        set.check_state(&self.state())
    }

    /// Makes all changes or none.
    pub(crate) async fn change(
        &mut self,
        call: &Call,
        changes: Vec<Change>,
    ) -> Result<(), SetError> {
        let request = ChangeScriptsRequest {
            account: Some(call.account()),
            changes: changes.into_iter().map(Into::into).collect(),
            if_version: self.is_conditional.then_some(self.set.version),
        };
        let response = call
            .store()
            .change_scripts(request)
            .await
            .map_err(refused)?;
        if let Some(refusal) = response.refusal {
            return Err(set_error(&refusal));
        }
        self.set = response.set.unwrap_or_default();
        Ok(())
    }

    fn find(&self, script: &str) -> Result<&ScriptInfo, SetError> {
        let key = id::SCRIPT.parse(script).map(ScriptKey::with_id);
        key.and_then(|key| self.set.find(&key))
            .ok_or_else(SetError::not_found)
    }

    /// The given name if it is free for the script `own`; without one, a name that is.
    fn free_name(&self, name: Option<String>, own: u64) -> Result<String, SetError> {
        let owner = |name: &str| {
            let found = self.set.find(&ScriptKey::named(name));
            found.map(|script| script.id).filter(|id| *id != own)
        };
        let Some(name) = name else {
            let mut names = (1_usize..).map(|n| format!("script-{n}"));
            return Ok(names.find(|name| owner(name).is_none()).unwrap_or_default());
        };
        match owner(&name) {
            Some(other) => {
                Err(SetError::new("alreadyExists").with("existingId", id::SCRIPT.format(other)))
            }
            None => Ok(name),
        }
    }

    async fn create(&mut self, call: &Call, new: &Object) -> Result<Value, SetError> {
        let mut checks = Checks::default();
        checks.take(check_properties(new, &["name", "blobId"]));
        let blob: String = checks.required(new, "blobId").unwrap_or_default();
        let name = checks.finish_with(property(new, "name"))?;
        let key = ScriptKey::named(self.free_name(name, 0)?);
        let put = PutScript {
            script: Some(key.clone()),
            source: source(call, &blob).await?,
            create_only: true,
        };
        self.change(call, vec![Change::Put(put)]).await?;
        let script = self.set.find(&key).ok_or_else(SetError::not_found)?;
        Ok(object(&self.set, script))
    }

    async fn update(&mut self, call: &Call, id: &str, patch: &Object) -> Result<Value, SetError> {
        let mut checks = Checks::default();
        checks.take(check_properties(patch, &PROPERTIES));
        let old = self.find(id)?.clone();
        let shown = object(&self.set, &old);
        let changed = |name: &str| patch.get(name).is_some_and(|value| *value != shown[name]);
        for name in ["id", "isActive"].into_iter().filter(|name| changed(name)) {
            checks.refuse(name, "Only the server sets this property.");
        }
        let name = checks.property(patch, "name");
        let blob: String = checks
            .finish_with(property(patch, "blobId"))?
            .unwrap_or_default();
        let script = Some(ScriptKey::with_id(old.id));
        let mut changes = Vec::new();
        if changed("name") {
            changes.push(Change::Rename(RenameScript {
                script: script.clone(),
                new_name: self.free_name(name, old.id)?,
            }));
        }
        if changed("blobId") {
            changes.push(Change::Put(PutScript {
                script,
                source: source(call, &blob).await?,
                create_only: false,
            }));
        }
        if !changes.is_empty() {
            self.change(call, changes).await?;
        }
        let new = self.find(id)?;
        Ok(json!({"name": new.name, "blobId": blob_id(new)}))
    }

    async fn destroy(&mut self, call: &Call, id: &str) -> Result<(), SetError> {
        let key = ScriptKey::with_id(self.find(id)?.id);
        self.change(call, vec![Change::Delete(key)]).await
    }

    /// Reports the scripts that an activation has changed.
    fn report(&self, response: &mut SetResponse, was_active: u64) {
        let is_affected = |script: &&ScriptInfo| [was_active, self.set.active].contains(&script.id);
        for script in self.set.scripts.iter().filter(is_affected) {
            let id = id::SCRIPT.format(script.id);
            let created = response.created.values_mut().find(|new| new["id"] == *id);
            let shown = match created {
                Some(new) => new,
                None => response.updated.entry(id).or_default(),
            };
            shown["isActive"] = json!(script.id == self.set.active);
            shown["blobId"] = json!(blob_id(script));
        }
    }
}

fn set_error(refusal: &ScriptRefusal) -> SetError {
    let kind = match refusal.reason() {
        Reason::InvalidScript => {
            return invalid_sieve(refusal.line, refusal.column, &refusal.cause);
        }
        Reason::InvalidName => return SetError::invalid("name", &refusal.cause),
        Reason::NotFound => "notFound",
        Reason::AlreadyExists => "alreadyExists",
        Reason::Active => "sieveIsActive",
        Reason::TooLarge => "tooLarge",
        Reason::TooMany => "overQuota",
        Reason::VersionMismatch => "stateMismatch",
        Reason::Unspecified => "serverFail",
    };
    SetError::described(kind, &refusal.cause)
}

pub(crate) async fn set(call: &mut Call, mut arguments: Arguments) -> Outcome {
    let set = Set::take(&mut arguments)?;
    let activate: Option<String> = arguments.optional("onSuccessActivateScript")?;
    let deactivate: bool = arguments.or_default("onSuccessDeactivateScript")?;
    arguments.finish()?;
    let mut scripts = Scripts::read(call).await?;
    let old_state = scripts.state();
    scripts.expect(&set)?;
    let mut response = SetResponse::default();
    for (creation_id, new) in set.create {
        let outcome = scripts.create(call, &new).await;
        response.create(&mut call.created, creation_id, outcome);
    }
    for (id, patch) in &set.update {
        let id = call.created.resolve(id);
        response.update(id.to_owned(), scripts.update(call, id, patch).await);
    }
    for id in &set.destroy {
        let id = call.created.resolve(id);
        response.destroy(id.to_owned(), scripts.destroy(call, id).await);
    }
    // The RFC has an unknown id ignored.
    let named = activate.and_then(|id| Some(scripts.find(call.created.resolve(&id)).ok()?.id));
    let was_active = scripts.set.active;
    let active = named.unwrap_or(if deactivate { 0 } else { was_active });
    if response.is_success() && active != was_active {
        let key = named.map(ScriptKey::with_id).unwrap_or_default();
        let changed = scripts.change(call, vec![Change::Activate(key)]).await;
        changed.map_err(|error| MethodError::described("serverPartialFail", error.to_string()))?;
        scripts.report(&mut response, was_active);
    }
    Ok(response.finish(&old_state, &scripts.state()))
}
