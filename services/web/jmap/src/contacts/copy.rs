//! `ContactCard/copy` (RFC 9610 section 3.6).

use postino_contacts::Card;
use postino_jmap::set::{Set, SetResponse, property};
use postino_jmap::{Arguments, MethodError, Object, SetError, limits, patch};
use serde_json::{Value, json};

use super::set::{self, convert};
use super::{Books, CARD, blobs};
use crate::call::{Call, Outcome};

pub(crate) async fn copy(call: &mut Call, mut arguments: Arguments) -> Outcome {
    let from: String = arguments.required("fromAccountId")?;
    let in_state = |if_in_state| Set {
        if_in_state,
        ..Set::default()
    };
    let reading = in_state(arguments.optional("ifFromInState")?);
    let mut creation = in_state(arguments.optional("ifInState")?);
    let mut removal = in_state(arguments.optional("destroyFromIfInState")?);
    creation.create = arguments.required("create")?;
    let is_move: bool = arguments.or_default("onSuccessDestroyOriginal")?;
    arguments.finish()?;
    if creation.create.len() > limits::OBJECTS_IN_SET {
        return Err(MethodError::too_large("more cards than maxObjectsInSet"));
    }
    let mut source = call.source(&from).await?;
    let (originals, mut books) = (Books::of(&source).await?, Books::of(call).await?);
    reading.check_state(&originals.state())?;
    creation.check_state(&books.state())?;
    let mut response = SetResponse::default();
    for (creation_id, object) in creation.create {
        let outcome = copy_one(call, &mut books, &originals, object).await;
        removal
            .destroy
            .extend(outcome.iter().map(|it| CARD.format(it.0)));
        response.create(&mut call.created, creation_id, outcome.map(|it| it.1));
    }
    if is_move && !removal.destroy.is_empty() {
        let outcome = set::run(&mut source, removal).await;
        call.implicit
            .push(("ContactCard/set", outcome.map(|it| source.with_account(it))));
    }
    let mut response = books.finish(call, response).await;
    let kept =
        ["oldState", "newState", "created", "notCreated"].map(|it| (it, response[it].take()));
    Ok(kept
        .into_iter()
        .chain([("fromAccountId", json!(from))])
        .collect())
}

/// Returns the original's id, and the copy's entry in `created`.
async fn copy_one(
    call: &Call,
    books: &mut Books,
    originals: &Books,
    mut changes: Object,
) -> Result<(u64, Value), SetError> {
    let id: String = property(&changes, "id")?.unwrap_or_default();
    changes.remove("id");
    let book = set::take_book(call, books, &mut changes)?;
    let original = originals.card(call, &id).await?;
    let data = original.data;
    let (mut object, mut card) =
        convert(move || Card::parse(&data).map(|it| (it.to_jscontact(), it))).await?;
    if !changes.is_empty() {
        patch::apply(&mut object, &changes)?;
        blobs::attach(call, &mut object).await?;
        card = convert(
            move || match object.get("uid").is_some_and(|it| it == card.uid()) {
                true => card.edited(&object),
                false => Card::from_jscontact(&object),
            },
        )
        .await?;
    }
    let id = set::insert(books, &book, &card).await?;
    Ok((original.id, json!({"id": CARD.format(id)})))
}
