//! Searching for colleagues and rooms (RFC 3744 sections 9.4 and 9.5).

use axum::http::StatusCode;
use axum::response::Response;
use postino_dav::xml::{CALDAV, CALENDARSERVER, DAV, Element, Name};
use postino_dav::{Selection, TextMatch, multistatus};
use postino_groupware::User;
use postino_groupware::colleagues::{Colleague, Directory};

use crate::failure::{Failure, Result};
use crate::principal::{PRINCIPALS, Principal, user_type};
use crate::resource::Resource;
use crate::walk::blocking;
use crate::{property, response};

const MAX_RESULTS: usize = 500;
const MAX_TESTS: usize = 20;

type Field = fn(Colleague<'_>) -> String;

const FIELDS: [(Name<'_>, &str, Field); 6] = [
    ((DAV, "displayname"), "Name", |it| {
        if it.name().is_empty() {
            it.address().to_owned()
        } else {
            it.name().to_owned()
        }
    }),
    ((CALENDARSERVER, "first-name"), "First name", |it| {
        it.name().split(' ').take(1).collect()
    }),
    ((CALENDARSERVER, "last-name"), "Last name", |it| {
        it.name().rsplit(' ').take(1).collect()
    }),
    (
        (CALENDARSERVER, "email-address-set"),
        "Email address",
        |it| it.address().to_owned(),
    ),
    (
        (CALDAV, "calendar-user-address-set"),
        "Calendar address",
        |it| format!("mailto:{}", it.address()),
    ),
    ((CALDAV, "calendar-user-type"), "Type", |it| {
        user_type(it).to_owned()
    }),
];

pub(super) fn searchable() -> Response {
    let element = |local| Element::new((DAV, local));
    let fields = FIELDS.map(|(name, description, _)| {
        element("principal-search-property")
            .with(element("prop").with(Element::new(name)))
            .with(
                element("description")
                    .with_attribute("xml:lang", "en")
                    .with_text(description),
            )
    });
    response::xml(
        StatusCode::OK,
        Element::new(super::SEARCHABLE)
            .with_all(fields)
            .to_document(),
    )
}

pub(super) async fn search(user: &User, body: &Element) -> Result<Response> {
    let (search, selection) = (Search::parse(body)?, selection(body)?);
    let limit = super::limit(body)?.min(MAX_RESULTS);
    let (user, colleagues) = (user.clone(), Directory::of(user).await?);
    blocking(move || {
        let mut found = colleagues.iter().filter(|it| search.matches(*it));
        let response =
            |it| property::response(&user, &Resource::Principal(Principal::of(it)), &selection);
        let mut responses: Vec<_> = found.by_ref().take(limit).map(response).collect();
        responses.extend(found.next().map(|_| multistatus::truncated(PRINCIPALS)));
        Ok(response::multistatus(responses))
    })
    .await
}

/// PyPI's caldav lists the wanted properties after an empty `prop`.
fn selection(body: &Element) -> Result<Selection> {
    let mut rest = body
        .children()
        .iter()
        .skip_while(|it| it.name() != (DAV, "prop"));
    Ok(match rest.next().filter(|it| it.children().is_empty()) {
        Some(list) => {
            Selection::parse(&body.emptied().with(list.emptied().with_all(rest.cloned())))?
        }
        None => Selection::parse(body)?,
    })
}

/// The attributes `test` and `type` are Apple's.
struct Search {
    /// A property that cannot be searched matches nothing.
    tests: Vec<(Option<Field>, TextMatch)>,
    is_any_of: bool,
    user_type: Option<String>,
}

impl Search {
    fn parse(body: &Element) -> Result<Self> {
        let mut tests = Vec::new();
        for search in body.all((DAV, "property-search")) {
            let text = search.child((DAV, "match"));
            let text = TextMatch::parse(
                text.ok_or_else(|| Failure::new(400, "A search lacks its match."))?,
            )?;
            for property in search.all((DAV, "prop")).flat_map(Element::children) {
                if tests.len() == MAX_TESTS {
                    return Err(Failure::new(
                        400,
                        format!("A search may have at most {MAX_TESTS} tests."),
                    ));
                }
                let field = FIELDS.iter().find(|(name, ..)| *name == property.name());
                tests.push((field.map(|(.., field)| *field), text.clone()));
            }
        }
        Ok(Self {
            is_any_of: body.attribute("test") == Some("anyof") && !tests.is_empty(),
            user_type: body.attribute("type").map(str::to_ascii_uppercase),
            tests,
        })
    }

    fn matches(&self, entry: Colleague<'_>) -> bool {
        let mut results = self
            .tests
            .iter()
            .map(|(field, text)| field.is_some_and(|it| text.matches(&it(entry))));
        self.user_type
            .as_ref()
            .is_none_or(|it| it == user_type(entry))
            && if self.is_any_of {
                results.any(|it| it)
            } else {
                results.all(|it| it)
            }
    }
}
