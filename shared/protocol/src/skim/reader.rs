//! Most numbers of a row are dots and stamps, which a filter does not need. This reader steps over postcard's varints
//! without computing them. Each method returns `None` if the row ends early.

/// The bit of a varint's byte that says that another follows.
const MORE: u8 = 0x80;

/// The unread part of a row.
pub(super) struct RowReader<'a>(pub(super) &'a [u8]);

impl<'a> RowReader<'a> {
    #[inline]
    pub(super) fn byte(&mut self) -> Option<u8> {
        self.0.split_off_first().copied()
    }

    #[inline]
    pub(super) fn take(&mut self, bytes: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(bytes)?;
        self.0 = rest;
        Some(taken)
    }

    /// Reads a number below 2^63.
    pub(super) fn number(&mut self) -> Option<u64> {
        let mut number = 0;
        for nth in 0..9 {
            let byte = self.byte()?;
            number |= u64::from(byte & !MORE) << (7 * nth);
            if byte < MORE {
                return Some(number);
            }
        }
        None
    }

    /// Reads a number in zigzag encoding.
    pub(super) fn signed(&mut self) -> Option<i64> {
        let zigzag = self.number()?.cast_signed();
        Some((zigzag >> 1) ^ -(zigzag & 1))
    }

    #[inline]
    pub(super) fn length(&mut self) -> Option<usize> {
        if *self.0.first()? < MORE {
            return self.byte().map(usize::from);
        }
        self.number()?.try_into().ok()
    }

    /// Reads a length, and that many bytes.
    #[inline]
    pub(super) fn text(&mut self) -> Option<&'a [u8]> {
        let bytes = self.length()?;
        self.take(bytes)
    }

    #[inline]
    pub(super) fn skip_numbers(&mut self, mut count: usize) -> Option<()> {
        let mut bytes = 0;
        while count > 0 {
            count -= usize::from(*self.0.get(bytes)? < MORE);
            bytes += 1;
        }
        self.take(bytes).map(drop)
    }

    /// Steps over a replica, a sequence and a stamp.
    #[inline]
    pub(super) fn skip_write_id(&mut self) -> Option<()> {
        self.skip_numbers(3)
    }

    #[inline]
    pub(super) fn skip_dots(&mut self) -> Option<()> {
        let dots = self.length()?;
        self.skip_numbers(dots.checked_mul(2)?)
    }
}
