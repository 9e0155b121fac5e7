//! The syntax of RTF.

#[derive(Clone, Copy)]
pub(super) enum Token<'a> {
    Open,
    Close,
    /// A control word with its parameter.
    Word(&'a [u8], Option<i32>),
    /// A backslash and one character that is no letter.
    Symbol(u8),
    /// A byte of text, literal or escaped.
    Byte(u8),
}

/// The tokens of the remaining bytes.
pub(super) struct Tokens<'a>(pub(super) &'a [u8]);

impl<'a> Iterator for Tokens<'a> {
    type Item = Token<'a>;

    fn next(&mut self) -> Option<Token<'a>> {
        self.run(|byte| matches!(byte, b'\r' | b'\n' | 0));
        Some(match *self.0.split_off_first()? {
            b'{' => Token::Open,
            b'}' => Token::Close,
            b'\\' if self.0.first()?.is_ascii_alphabetic() => self.word(),
            b'\\' => match *self.0.split_off_first()? {
                byte @ (b'\\' | b'{' | b'}') => Token::Byte(byte),
                b'\r' | b'\n' => Token::Word(b"par", None),
                b'\'' => self.hex().map_or(Token::Symbol(b'\''), Token::Byte),
                symbol => Token::Symbol(symbol),
            },
            byte => Token::Byte(byte),
        })
    }
}

impl<'a> Tokens<'a> {
    fn run(&mut self, belongs: impl Fn(&u8) -> bool) -> &'a [u8] {
        let length = self.0.iter().take_while(|byte| belongs(byte)).count();
        let (run, rest) = self.0.split_at(length);
        self.0 = rest;
        run
    }

    fn hex(&mut self) -> Option<u8> {
        let (digits, rest) = self.0.split_at_checked(2)?;
        let byte = u8::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()?;
        self.0 = rest;
        Some(byte)
    }

    fn word(&mut self) -> Token<'a> {
        let name = self.run(u8::is_ascii_alphabetic);
        let sign = match self.0 {
            [b'-', b'0'..=b'9', ..] => self.0.split_off_first().map_or(1, |_| -1),
            _ => 1,
        };
        let digits = self.run(u8::is_ascii_digit).iter();
        let number = digits
            .map(|digit| i32::from(digit - b'0'))
            .reduce(|sum, digit| sum.saturating_mul(10).saturating_add(digit))
            .map(|number| sign * number);
        self.0 = self.0.strip_prefix(b" ").unwrap_or(self.0);
        if name == b"bin" {
            let length = usize::try_from(number.unwrap_or(0)).unwrap_or(0);
            self.0 = self.0.get(length..).unwrap_or_default();
        }
        Token::Word(name, number)
    }
}
