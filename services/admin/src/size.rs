//! Sizes in commands. Unlike settings, they may be written as in Dovecot: `2G` is 2 GiB.

use postino_config::ByteSize;

/// Reads a size as `account import` does. A bare number counts bytes.
pub(crate) fn parse(text: &str) -> Result<ByteSize, String> {
    let is_number = text
        .trim_start()
        .starts_with(|it: char| it.is_ascii_digit());
    let loose = || postino_roster::read_size(text).filter(|_| is_number);
    let size = text.parse().ok().or_else(|| loose().map(ByteSize::bytes));
    size.ok_or_else(|| {
        format!(
            "{text:?} is not a size: write a number without thousands separators, and a unit, such \
             as 500M, 2G or 1.5GiB"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_unit_is_a_power_of_1024() {
        for text in ["2G", "2g", "2 GB", "2Gi", "2GiB", "2048M", "2147483648"] {
            assert_eq!(parse(text), Ok(ByteSize::gib(2)), "{text}");
        }
        assert_eq!(parse("1.5G"), Ok(ByteSize::mib(1536)));
        for bad in [
            "",
            "G",
            "-1G",
            "1.5",
            "1,024M",
            "2X",
            "none",
            "99999999999T",
        ] {
            assert!(parse(bad).is_err(), "{bad}");
        }
    }
}
