//! Makes a phrase match wherever its lines were wrapped.

/// Replaces each run of white space by one space. A `>` within or after such a run is dropped, since
/// it marks a quoted line. Text that is collapsed, extended and collapsed again gives the same result.
pub(super) fn collapse_spacing(text: &mut String) {
    let mut collapsed = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '>' if collapsed.ends_with(' ') => {}
            _ if !character.is_whitespace() => collapsed.push(character),
            _ if collapsed.ends_with(' ') => {}
            _ => collapsed.push(' '),
        }
    }
    *text = collapsed;
}
