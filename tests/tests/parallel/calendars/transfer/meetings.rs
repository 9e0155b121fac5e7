//! Imports of meetings that the account or a room knows.

use anyhow::Result;
use postino_tests::dav::event;
use postino_tests::{ALICE, BOB};

use super::{NINE, Operator, TEN, counts};

const HALL: &str = "hall@example.org";

pub(super) async fn keep_their_state(operator: &Operator) -> Result<()> {
    operator.run(&format!("account add {HALL} --room")).await?;
    for (file, sequence, start) in [("old.ics", 0, NINE), ("new.ics", 1, TEN)] {
        let lines = format!(
            "DTSTART:{start}\nDURATION:PT1H\nSEQUENCE:{sequence}\nORGANIZER:mailto:{ALICE}\n\
             ATTENDEE:mailto:{BOB}\nATTENDEE;PARTSTAT=ACCEPTED:mailto:{HALL}"
        );
        operator.write(file, &event("weekly", &lines))?;
    }
    for (owner, arguments, expected, warning) in [
        (BOB, "old.ics", "default|1|0|0|0", "is not booked"),
        (HALL, "new.ics", "default|1|0|0|0", "[]"),
        (BOB, "new.ics", "default|0|1|0|0", "[]"),
        (BOB, "old.ics", "default|0|0|1|0", "newer version"),
        (BOB, "old.ics --into Work", "work|0|0|1|0", "moved here"),
    ] {
        let import = format!("calendar import {owner} ~/{arguments}");
        let result = operator.run(&import).await?;
        assert_eq!(counts(&result), [expected], "{import}");
        let warnings = result["collections"][0]["warnings"].to_string();
        assert!(warnings.contains(warning), "{import}: {warnings}");
    }
    operator.run(&format!("calendar add {BOB} Open")).await?;
    operator
        .run(&format!("share add {BOB} {ALICE} --calendar open"))
        .await?;
    let import = format!("calendar import {BOB} ~/new.ics --into Open");
    let refused = operator.fails(&import, "this one is shared").await?;
    assert_eq!(counts(&refused), ["open|0|0|0|1"]);
    let bob = operator.site.dav(BOB);
    assert!(bob.list(&bob.calendar("default/")).await?.is_empty());
    let copies = bob.list(&bob.calendar("work/")).await?;
    assert!(bob.get(&copies[0]).await?.contains(TEN));
    Ok(())
}
