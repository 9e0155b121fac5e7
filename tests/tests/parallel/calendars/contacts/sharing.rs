//! A shared address book, as its delegate sees it.

use anyhow::Result;
use postino_tests::jmap::{Jmap, text};
use serde_json::{Value, json};

use super::{DEFAULT, JPEG, add_photo, complete, contact, create, find, update};

const CONTACTS: &str = "urn:ietf:params:jmap:contacts";

pub(super) async fn rights_are_enforced(alice: &Jmap, bob: &Jmap) -> Result<()> {
    let own = &bob.session["accounts"][&bob.account]["accountCapabilities"];
    let principal = text(&own["urn:ietf:params:jmap:principals"]["currentUserPrincipalId"])?;
    let book = create(
        alice,
        "AddressBook",
        json!({"name": "Team", "shareWith": {&principal: {"mayRead": true}}}),
    )
    .await?;
    let shared = create(alice, "ContactCard", contact(&book, "plumber")).await?;
    let private = create(alice, "ContactCard", contact(DEFAULT, "pharmacy")).await?;
    let (photo, private_photo) = (
        add_photo(alice, &shared).await?,
        add_photo(alice, &private).await?,
    );

    let mut delegate = Jmap::connect(bob.server, bob.authorization.clone()).await?;
    delegate.account.clone_from(&alice.account);
    let account = &delegate.session["accounts"][&alice.account];
    assert_eq!(account["isReadOnly"], true);
    assert_eq!(
        account["accountCapabilities"][CONTACTS]["mayCreateAddressBook"],
        false
    );
    assert_eq!(
        account["accountCapabilities"]["urn:ietf:params:jmap:mail"],
        Value::Null
    );
    assert_eq!(
        delegate.error("Mailbox/get", json!({})).await?,
        "accountNotFound"
    );
    assert_eq!(
        delegate.error("DeletedContact/list", json!({})).await?,
        "accountNotSupportedByMethod"
    );

    assert_eq!(find(&delegate, json!({})).await?, json!([shared]));
    assert_eq!(
        delegate
            .call("ContactCard/get", json!({"ids": [shared, private]}))
            .await?["notFound"],
        json!([private])
    );
    assert_eq!(
        complete(bob, "p").await?,
        json!([{"kind": "contact", "name": "plumber", "email": "plumber@shop.test"}])
    );
    assert_eq!(delegate.download(&photo).await?.body, JPEG);
    for blob in [private_photo, format!("V{private}"), format!("V{DEFAULT}")] {
        assert_eq!(delegate.download(&blob).await?.status, 404, "{blob}");
    }

    let (rename, grant) = (
        json!({"name/full": "Plumber"}),
        json!({format!("shareWith/{principal}/mayWrite"): true}),
    );
    assert_eq!(
        update(&delegate, "ContactCard", &shared, rename.clone()).await?,
        "forbidden"
    );
    assert_eq!(
        update(&delegate, "AddressBook", &book, grant.clone()).await?,
        "forbidden"
    );
    assert!(update(alice, "AddressBook", &book, grant).await?.is_null());
    assert!(
        update(&delegate, "ContactCard", &shared, rename)
            .await?
            .is_null()
    );

    let copy = |id: &str| json!({"id": id, "addressBookIds": {DEFAULT: true}});
    let arguments = json!({"fromAccountId": alice.account, "create": {"a": copy(&shared), "b": copy(&private)}, "onSuccessDestroyOriginal": true});
    let copied = bob.call("ContactCard/copy", arguments).await?;
    assert_eq!(copied["notCreated"]["b"]["type"], "notFound");
    assert_eq!(
        find(bob, json!({"uid": "plumber"})).await?,
        json!([copied["created"]["a"]["id"]])
    );
    assert_eq!(find(alice, json!({"uid": "plumber"})).await?, json!([]));

    update(alice, "AddressBook", &book, json!({"shareWith": null})).await?;
    assert_eq!(
        delegate.error("ContactCard/query", json!({})).await?,
        "accountNotFound"
    );
    Ok(())
}
