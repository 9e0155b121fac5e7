//! Lists that come a page at a time.

use super::AdminError;

/// Entries asked for at once.
pub(super) const PAGE: u32 = 1000;

/// All entries of a list. `page` gets the name of the last one so far, empty at first, and gives those behind
/// it, and whether there are more.
pub(super) async fn all<T>(
    name: fn(&T) -> &String,
    page: impl AsyncFn(String) -> Result<(Vec<T>, bool), AdminError>,
) -> Result<Vec<T>, AdminError> {
    let mut all: Vec<T> = Vec::new();
    loop {
        let last = all.last().map(name).cloned().unwrap_or_default();
        let (entries, more) = page(last).await?;
        let is_over = entries.is_empty() || !more;
        all.extend(entries);
        if is_over {
            return Ok(all);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_page_follows_the_last_one() {
        let names = ["a", "b", "c", "d", "e"].map(str::to_owned);
        let listed = all(
            |name: &String| name,
            async |after| {
                let behind = names.iter().filter(|name| **name > after);
                let mut page: Vec<String> = behind.cloned().collect();
                let more = page.len() > 2;
                page.truncate(2);
                Ok((page, more))
            },
        );
        assert_eq!(listed.await.expect("no page fails"), names);
    }
}
