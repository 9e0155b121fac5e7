//! `DeletedContact`, an extension for web mail: deleted cards that the owner can restore.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use postino_contacts::Card;
use postino_jmap::{Arguments, MethodError, Object, SetError, date, id, limits};
use postino_proto::store::v1::{CollectionKind, DeletedObject};
use serde_json::{Value, json};

use super::CARD;
use crate::call::{Call, Outcome};
use crate::collections::{blocking, failed, refused};

const ID: id::Kind = id::Kind('D');

pub(crate) async fn list(call: &Call, mut arguments: Arguments) -> Outcome {
    let after = URL_SAFE_NO_PAD.decode(arguments.or_default::<String>("after")?);
    let after = after.map_err(|_| MethodError::invalid("after must be the next of a response"))?;
    arguments.finish()?;
    let page = call
        .home()
        .await?
        .deleted(CollectionKind::AddressBook, after.into())
        .await
        .map_err(failed)?;
    blocking(move || {
        json!({
            "list": page.objects.iter().filter_map(to_json).collect::<Vec<_>>(),
            "next": (!page.next.is_empty()).then(|| URL_SAFE_NO_PAD.encode(&page.next)),
        })
    })
    .await
}

fn to_json(deleted: &DeletedObject) -> Option<Value> {
    let card = Card::parse(&deleted.object.as_ref()?.data).ok()?;
    Some(json!({
        "id": ID.format(deleted.key),
        "uid": card.uid(),
        "name": card.full_name(),
        "email": card.emails().first(),
        "deletedAt": date::format(deleted.deleted_ms.cast_signed()),
    }))
}

pub(crate) async fn restore(call: &Call, mut arguments: Arguments) -> Outcome {
    let ids: Vec<String> = arguments.required("ids")?;
    arguments.finish()?;
    if ids.len() > limits::OBJECTS_IN_SET {
        return Err(MethodError::too_large("more ids than maxObjectsInSet"));
    }
    let (home, mut restored, mut not_restored) = (call.home().await?, Object::new(), Object::new());
    for id in ids {
        let outcome = match ID.parse(&id) {
            Some(key) => home.recover(key).await.map_err(refused),
            None => Err(SetError::not_found()),
        };
        match outcome {
            Ok(written) => restored.insert(id, CARD.format(written.id).into()),
            Err(error) => not_restored.insert(id, json!(error)),
        };
    }
    Ok(json!({"restored": restored, "notRestored": not_restored}))
}
