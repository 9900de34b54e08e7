//! Why the reading of a segment stops before the end of its file.

/// A fault after the complete batches of a segment, with its description.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fault {
    /// The data there is not the next batch. A crash may have caused this.
    Torn(String),
    /// A complete batch with a correct CRC, but with a later offset than the next one. A crash
    /// cannot cause this, because batches are written one after the other, and a truncation is
    /// synced before anything is appended. Records were removed, as compaction does, and the data
    /// after the gap is valid.
    Gap(String),
    /// A batch with the next offset, but with an unknown magic value. A crash cannot cause this: a
    /// newer version wrote the batch, or it is corrupted. Data of an unknown format is never
    /// deleted.
    Unknown(String),
    /// A complete batch at the start of the segment that belongs before its base offset. A crash
    /// cannot cause this.
    Misnamed(String),
}

impl Fault {
    /// The description of the fault.
    pub fn reason(&self) -> &str {
        match self {
            Fault::Torn(reason)
            | Fault::Gap(reason)
            | Fault::Unknown(reason)
            | Fault::Misnamed(reason) => reason,
        }
    }
}
