//! SCIM requests in the forms that Entra ID and Okta use. `tests/web.sh` runs scim2-tester.

use std::net::SocketAddr;

use futures::future::try_join_all;
use postino_tests::jmap::{http, text};

use super::*;

const SECRET: &str = "heron-quilt-47-lantern";

struct Client {
    server: SocketAddr,
    authorization: String,
}

impl Client {
    async fn of(cluster: &Cluster, administrator: &str) -> Result<Self> {
        let token = result(cluster, &format!("admin token {administrator} scim")).await?;
        Ok(Self {
            server: cluster.address("access-1", "web")?,
            authorization: format!("Bearer {}", text(&token["token"])?),
        })
    }

    /// `line` has the method and the path. Checks the status, and returns the body.
    async fn send(&self, line: &str, body: Value, status: u16) -> Result<Value> {
        let (method, path) = line.split_once(' ').context("a path")?;
        let path = format!("/scim/v2/{}", path.replace(' ', "+").replace('"', "%22"));
        let headers = [
            ("Authorization", self.authorization.as_str()),
            ("Content-Type", "application/scim+json"),
        ];
        let body = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };
        let reply = http(self.server, method, &path, &headers, body.as_bytes()).await?;
        assert_eq!(reply.status, status, "{line} {body:.300}: {}", reply.text());
        Ok(serde_json::from_slice(&reply.body).unwrap_or_default())
    }

    async fn get(&self, path: &str) -> Result<Value> {
        self.send(&format!("GET {path}"), Value::Null, 200).await
    }

    async fn patch(&self, path: &str, operations: Value, status: u16) -> Result<Value> {
        self.send(
            &format!("PATCH {path}"),
            json!({ "Operations": operations }),
            status,
        )
        .await
    }

    async fn delete(&self, path: &str, status: u16) -> Result<Value> {
        self.send(&format!("DELETE {path}"), Value::Null, status)
            .await
    }

    async fn ids(&self, path: &str) -> Result<Vec<String>> {
        list(&self.get(path).await?, "Resources")
            .iter()
            .map(|it| text(&it["id"]))
            .collect()
    }
}

#[tokio::test]
async fn providers_manage_users_and_groups_within_the_tokens_domains() -> Result<()> {
    let dns = Dns::start(&[]).await?;
    let cluster = start(&dns).await?;
    run_all(
        &cluster,
        &[
            "domain add other.test",
            "account add desk@example.org --shared",
            "admin grant alice@example.org --global",
            "admin grant bob@example.org --domain example.org",
        ],
    )
    .await?;
    let (global, own) = (
        Client::of(&cluster, ALICE).await?,
        Client::of(&cluster, BOB).await?,
    );
    let carol = user(&cluster, &own).await?;
    bad_input(&own, &format!("Users/{carol}")).await?;
    let outsider = scope(&global, &own).await?;
    group(&cluster, [&global, &own], &carol, &outsider).await?;
    group_without_address(&cluster, &own).await?;

    let path = format!("Users/{carol}");
    result(&cluster, "hold add cara@example.org --reason case").await?;
    own.delete(&path, 409).await?;
    assert_eq!(own.get(&path).await?["active"], false);
    result(&cluster, "hold lift cara@example.org").await?;
    own.delete(&path, 204).await?;
    own.delete(&path, 404).await?;
    assert!(
        row(&cluster, "alias list", "cc@example.org")
            .await?
            .is_null()
    );
    result(&cluster, "account restore cara@example.org").await?;
    assert_eq!(
        own.ids(r#"Users?filter=externalId eq "e-1""#).await?,
        [carol]
    );

    let audit = result(&cluster, "audit list").await?.to_string();
    assert!(
        audit.contains("Scim/PutResource") && audit.contains("Scim/DeleteResource"),
        "{audit}"
    );
    assert!(!audit.contains(SECRET));
    result(&cluster, "admin revoke bob@example.org").await?;
    own.send("GET Users", Value::Null, 401).await?;
    Ok(())
}

/// Creates Carol and renames her to Cara. Returns her id.
async fn user(cluster: &Cluster, client: &Client) -> Result<String> {
    let new = json!({
        "userName": "carol@example.org", "externalId": "e-1", "password": SECRET,
        "name": { "givenName": "Carol", "familyName": "Cole" }, "groups": [],
        "emails": [{ "type": "work", "value": "carol@example.org", "primary": true }],
    });
    let created = client.send("POST Users", new.clone(), 201).await?;
    assert!(created["active"] == true && created["password"].is_null());
    assert_eq!(
        client.send("POST Users", new, 409).await?["scimType"],
        "uniqueness"
    );
    let id = text(&created["id"])?;
    let path = format!("Users/{id}");
    assert_eq!(
        client
            .ids(r#"Users?filter=username EQ "Carol@example.org""#)
            .await?,
        [id.as_str()]
    );
    assert_eq!(
        client.get(r#"Users?filter=externalId eq "E-1""#).await?["totalResults"],
        0
    );
    let page = client.get("Users?startIndex=2&count=1").await?;
    assert!(
        page["totalResults"] == 3 && page["Resources"][0]["userName"] == BOB,
        "{page}"
    );

    let entra = json!([
        { "op": "Replace", "path": "userName", "value": "cara@example.org" },
        { "op": "Replace", "value": { "name.givenName": "Cara" } },
        { "op": "Add", "path": "emails[type eq \"other\"].value", "value": "cc@example.org" },
        { "op": "Add", "path": "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User:manager", "value": "7" },
        { "op": "Replace", "path": "active", "value": "False" },
    ]);
    assert_eq!(client.patch(&path, entra, 200).await?["active"], false);
    assert_eq!(login_code(cluster, "cara@example.org", SECRET).await?, 535);
    let okta = json!([
        { "op": "replace", "value": { "active": true } },
        { "op": "remove", "path": "emails[primary eq true]" },
    ]);
    assert_eq!(
        list(&client.patch(&path, okta, 200).await?, "emails").len(),
        1
    );
    assert_eq!(login_code(cluster, "cara@example.org", SECRET).await?, 235);
    deliver(cluster, "hello", &["carol@example.org", "cc@example.org"]).await?;
    let listed = row(cluster, "account list", "cara@example.org").await?;
    assert!(
        listed["name"] == "Cara Cole" && listed["used_messages"] == 2,
        "{listed}"
    );

    result(cluster, "account disable cara@example.org").await?;
    let enable = json!([{ "op": "replace", "value": { "active": true } }]);
    assert_eq!(client.patch(&path, enable, 200).await?["active"], false);
    result(cluster, "account enable cara@example.org").await?;

    // Concurrent changes lose nothing.
    let names = ["title", "nickName", "locale", "userType"];
    try_join_all(names.map(|name| {
        client.patch(
            &path,
            json!([{ "op": "add", "path": name, "value": "x" }]),
            200,
        )
    }))
    .await?;
    let changed = client.get(&path).await?;
    assert!(names.iter().all(|name| changed[name] == "x"), "{changed}");
    Ok(id)
}

/// A refused request changes nothing.
async fn bad_input(client: &Client, path: &str) -> Result<()> {
    let before = client.get(path).await?;
    for (attribute, value, status, kind) in [
        ("userName", BOB, 409, "uniqueness"),
        ("userName", "a b@example.org", 400, "invalidValue"),
        ("displayName", "a\r\nb", 400, "invalidValue"),
        ("active", "maybe", 400, "invalidValue"),
        ("password", "short", 400, "invalidValue"),
        ("nickName", &"n".repeat(20_000), 400, "invalidValue"),
        ("emails[type eq", "x", 400, "invalidPath"),
        ("id", "1", 400, "mutability"),
    ] {
        let operations = json!([
            { "op": "replace", "path": "title", "value": "changed" },
            { "op": "replace", "path": attribute, "value": value },
        ]);
        assert_eq!(
            client.patch(path, operations, status).await?["scimType"],
            kind
        );
    }
    assert_eq!(client.get(path).await?, before);
    let scan = client
        .send(r#"GET Users?filter=title eq "x""#, Value::Null, 400)
        .await?;
    assert_eq!(scan["scimType"], "invalidFilter");
    Ok(())
}

/// Returns the id of a user in the other domain.
async fn scope(global: &Client, own: &Client) -> Result<String> {
    let moved = json!({ "userName": "dan@other.test", "externalId": "e-2" });
    own.send("POST Users", moved.clone(), 403).await?;
    let id = text(
        &own.send("POST Users", json!({ "userName": "dan" }), 201)
            .await?["id"],
    )?;
    for (client, status) in [(own, 403), (global, 200), (own, 404)] {
        client
            .send(&format!("PUT Users/{id}"), moved.clone(), status)
            .await?;
    }
    own.delete(&format!("Users/{id}"), 404).await?;
    for filter in [r#"externalId eq "e-2""#, r#"userName eq "dan@other.test""#] {
        let path = format!("Users?filter={filter}");
        assert_eq!(own.get(&path).await?["totalResults"], 0);
        assert_eq!(global.ids(&path).await?, [id.as_str()]);
    }
    let alice = format!("Users/{}", own.ids("Users").await?[0]);
    own.patch(
        &alice,
        json!([{ "op": "add", "path": "password", "value": SECRET }]),
        403,
    )
    .await?;
    own.delete(&alice, 403).await?;
    // She is the last global administrator.
    global
        .patch(
            &alice,
            json!([{ "op": "add", "path": "active", "value": false }]),
            409,
        )
        .await?;
    Ok(id)
}

async fn group(
    cluster: &Cluster,
    [global, own]: [&Client; 2],
    carol: &str,
    outsider: &str,
) -> Result<()> {
    let new = json!({ "displayName": "Sales Team", "members": [{ "value": carol }] });
    let id = text(&own.send("POST Groups", new.clone(), 201).await?["id"])?;
    let (path, submission) = (
        format!("Groups/{id}"),
        cluster.address("ingress-1", "submission")?,
    );
    smtp::submit(
        submission,
        BOB,
        PASSWORD,
        &["sales-team@example.org"],
        &message(BOB, "team"),
    )
    .await?;
    until("the member's copy", seconds(60), async || {
        (row(cluster, "account list", "cara@example.org")
            .await
            .ok()?["used_messages"]
            == 3)
            .then_some(())
    })
    .await?;

    let change =
        |op, id| json!([{ "op": op, "path": "members", "value": [{ "$ref": null, "value": id }] }]);
    own.patch(&path, change("Add", outsider), 400).await?;
    let okta = json!([{ "op": "remove", "path": format!("members[value eq \"{carol}\"]") }]);
    for (client, operations, expected) in [
        (global, change("Add", outsider), vec![carol, outsider]),
        (own, change("Remove", carol), vec![outsider]),
        (own, change("replace", carol), vec![carol, outsider]),
        (own, okta, vec![outsider]),
    ] {
        client.patch(&path, operations, 204).await?;
        let group = global.get(&path).await?;
        assert_eq!(
            Vec::from_iter(
                list(&group, "members")
                    .iter()
                    .filter_map(|it| it["value"].as_str())
            ),
            expected
        );
    }
    assert_eq!(own.get(&path).await?["members"], json!([]));
    for (member, count) in [(outsider, 1), (carol, 0)] {
        let query = format!(
            r#"Groups?excludedAttributes=members&filter=id eq "{id}" and members eq "{member}""#
        );
        assert_eq!(global.ids(&query).await?.len(), count);
    }
    own.patch(
        &path,
        json!([{ "op": "replace", "value": { "id": id, "displayName": "Field Sales" } }]),
        204,
    )
    .await?;
    assert_eq!(
        own.ids(r#"Groups?filter=displayName eq "field sales""#)
            .await?,
        [id]
    );
    own.send("POST Groups", new, 201).await?;
    own.delete(&path, 204).await?;
    Ok(())
}

/// The address desk@ is a shared mailbox.
async fn group_without_address(cluster: &Cluster, own: &Client) -> Result<()> {
    let bob = own
        .ids(r#"Users?filter=userName eq "bob""#)
        .await?
        .remove(0);
    let new = json!({ "displayName": "Desk", "externalId": "g-1", "members": [{ "value": bob }] });
    let id = text(&own.send("POST Groups", new.clone(), 201).await?["id"])?;
    own.send("POST Groups", json!({ "displayName": "Desk" }), 409)
        .await?;
    let found = own.ids(r#"Groups?filter=displayName eq "Desk""#).await?;
    assert_eq!(found, [id.as_str()]);
    result(cluster, "share add desk@example.org group=desk@example.org").await?;
    let mut imap = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
    let mut sees_desk = async |expected: bool| {
        until("the share follows the group", seconds(60), async || {
            let listed = imap.ok("LIST \"\" *").await.ok()?;
            (listed.find("desk").is_some() == expected).then_some(())
        })
        .await
    };
    sees_desk(true).await?;
    own.delete(&format!("Groups/{id}"), 204).await?;
    sees_desk(false).await?;
    assert_eq!(own.send("POST Groups", new, 201).await?["id"], id);
    sees_desk(true).await?;

    // Its members get the mail of an outer group.
    let outer = "group add outer@example.org group=desk@example.org";
    result(cluster, outer).await?;
    let before = imap.count("INBOX").await?;
    let (server, to) = (
        cluster.address("ingress-1", "submission")?,
        "outer@example.org",
    );
    smtp::submit(server, ALICE, PASSWORD, &[to], &message(ALICE, "outer")).await?;
    until("the member's copy", seconds(60), async || {
        (imap.count("INBOX").await.ok()? > before).then_some(())
    })
    .await
}
