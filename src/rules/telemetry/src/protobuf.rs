//! Reads the fields of a Protobuf message in place. It allocates nothing and does not recurse, so
//! no message can make it use memory.

/// The bytes are no Protobuf message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Malformed;

/// The value of a field, by its wire type.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Wire<'a> {
    Varint(u64),
    Fixed64([u8; 8]),
    /// A string, or another message.
    Bytes(&'a [u8]),
    Fixed32([u8; 4]),
}

/// The fields of a message that have not been read yet.
pub(crate) struct Fields<'a>(pub(crate) &'a [u8]);

impl<'a> Fields<'a> {
    /// The number and the value of the next field.
    pub(crate) fn next_field(&mut self) -> Result<Option<(u64, Wire<'a>)>, Malformed> {
        if self.0.is_empty() {
            return Ok(None);
        }

        let tag = self.varint()?;
        let value = match tag & 0b111 {
            0 => Wire::Varint(self.varint()?),
            1 => Wire::Fixed64(self.fixed()?),
            2 => {
                let length = usize::try_from(self.varint()?).map_err(|_| Malformed)?;
                Wire::Bytes(self.0.split_off(..length).ok_or(Malformed)?)
            }
            5 => Wire::Fixed32(self.fixed()?),
            _ => return Err(Malformed),
        };

        match tag >> 3 {
            0 => Err(Malformed),
            number => Ok(Some((number, value))),
        }
    }

    /// The next message in the field `number`. Other fields are skipped.
    pub(crate) fn next_message(&mut self, number: u64) -> Result<Option<Fields<'a>>, Malformed> {
        while let Some(field) = self.next_field()? {
            if let (found, Wire::Bytes(message)) = field
                && found == number
            {
                return Ok(Some(Fields(message)));
            }
        }
        Ok(None)
    }

    fn varint(&mut self) -> Result<u64, Malformed> {
        let mut value = 0;
        for shift in (0..u64::BITS).step_by(7) {
            let [byte] = self.fixed()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err(Malformed)
    }

    fn fixed<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        let (bytes, rest) = self.0.split_first_chunk::<N>().ok_or(Malformed)?;
        self.0 = rest;
        Ok(*bytes)
    }
}
