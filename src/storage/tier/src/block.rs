//! A downloaded block: whole batches that were checked once, and are served without a copy.

use bytes::Bytes;
use milena_batch::{BatchHeader, parse_stored_header};

use crate::batches::BatchChain;
use crate::error::TierError;
use crate::index::SegmentIndex;
use crate::keys::ObjectKind;

pub(crate) struct Block {
    /// The batches that passed all checks.
    pub intact: Bytes,
    /// What is wrong with the bytes after them, if there are any.
    pub damage: Option<TierError>,
}

impl Block {
    /// Checks the `bytes` that were downloaded for the block with this number.
    pub(crate) fn checked(index: &SegmentIndex, number: usize, mut bytes: Bytes) -> Block {
        let mut intact_len = 0;
        let checked = check(index, number, bytes.clone(), &mut intact_len);
        let damage = checked.err().map(|reason| {
            let object = index.manifest.segment.key.object(ObjectKind::Log);
            let position = index.blocks[number].range.start + intact_len as u64;
            TierError::damaged(&object, format!("at position {position}, {reason}"))
        });

        bytes.truncate(intact_len);
        Block {
            intact: bytes,
            damage,
        }
    }

    /// The position and the header of each intact batch.
    pub(crate) fn batches(&self) -> impl Iterator<Item = (usize, BatchHeader)> + '_ {
        let mut next = 0;
        std::iter::from_fn(move || {
            let position = next;
            let header = parse_stored_header(&self.intact[position..]).ok()?;
            next += header.total_len();
            Some((position, header))
        })
    }
}

/// Checks the batches of a block, and counts the bytes before the first damage in `intact_len`.
fn check(
    index: &SegmentIndex,
    number: usize,
    mut rest: Bytes,
    intact_len: &mut usize,
) -> Result<(), String> {
    let manifest = &index.manifest;
    let place = &index.blocks[number];
    let next_indexed = index.blocks.get(number + 1).map(|next| next.indexed);
    let start = (number == 0).then_some(manifest.segment.key.start);

    let mut chain = BatchChain::new(&manifest.segment, start);
    let mut end = place.indexed;
    let mut position = 0;
    while position < place.len() {
        let header = chain.next(&mut rest)?.ok_or("a batch is incomplete")?;
        let last_offset = header.last_offset();

        // The index anchors the chain: no CRC covers the offset of a batch.
        let fits_index = match (position, start) {
            (0, None) if manifest.is_contiguous => last_offset == place.indexed,
            (0, None) => last_offset <= place.indexed,
            _ => true,
        };
        if !fits_index || next_indexed.is_some_and(|next| last_offset >= next) {
            return Err("a batch does not fit the offset index".to_owned());
        }
        if manifest.is_contiguous && !chain.is_contiguous {
            return Err("a batch has the wrong offset or leader epoch".to_owned());
        }

        position += header.total_len();
        end = header.next_offset();

        // Where gaps are possible, a raised offset shows only when a later batch overlaps it. So
        // nothing of such a block counts before all of it is checked.
        if manifest.is_contiguous {
            *intact_len = position;
        }
    }

    *intact_len = position;
    place.end.get_or_init(|| end);
    Ok(())
}
