//! Reads packs in order, several at a time, and only the part of each that is wanted.

use std::ops::Range;

use futures_util::stream::{self, BoxStream, StreamExt};
use milena_batch::crc32c;
use milena_client::Bytes;

use crate::archive::Archive;
use crate::error::{Error, Result};
use crate::format::{Extent, Run, frame_bytes, pack_key, unseal};

/// The first read of a pack. It has the list of extents, and all of a quiet cluster's pack.
const BEGINNING_BYTES: usize = 64 << 10;
const BEGINNINGS_AT_ONCE: usize = 16;
const BODIES_AT_ONCE: usize = 4;

/// Chooses extents.
pub(crate) type Filter<'a> = &'a (dyn Fn(&Extent) -> bool + Sync);

/// The wanted extents of a pack, with their checked bytes.
pub(crate) type Pack = Vec<(Extent, Bytes)>;

struct Opened {
    key: String,
    beginning: Bytes,
    /// With their positions in the pack.
    extents: Vec<(Extent, Range<usize>)>,
    size: usize,
}

/// One result for each pack of `runs`.
pub(crate) fn read<'a>(
    archive: &'a Archive,
    series: u32,
    runs: Vec<Run>,
    is_wanted: Filter<'a>,
) -> BoxStream<'a, Result<Pack>> {
    let keys_of =
        move |run: Run| (0..run.packs).map(move |number| pack_key(series, &run.id, number));
    stream::iter(runs.into_iter().flat_map(keys_of))
        .map(move |key| open(archive, key))
        .buffered(BEGINNINGS_AT_ONCE)
        .map(move |opened| async move { read_extents(archive, opened?, is_wanted).await })
        .buffered(BODIES_AT_ONCE)
        .boxed()
}

async fn open(archive: &Archive, key: String) -> Result<Opened> {
    let mut beginning = get(archive, &key, 0..BEGINNING_BYTES).await?;
    let Some(mut size) = frame_bytes(&beginning) else {
        return Err(Error::Damaged(key));
    };
    if size > beginning.len() {
        beginning = get(archive, &key, 0..size).await?;
    }

    let mut extents = Vec::new();
    for extent in unseal::<Vec<Extent>>(&key, &beginning.slice(..size.min(beginning.len())))? {
        let end = size + extent.bytes as usize;
        extents.push((extent, size..end));
        size = end;
    }
    Ok(Opened {
        key,
        beginning,
        extents,
        size,
    })
}

async fn read_extents(archive: &Archive, mut pack: Opened, is_wanted: Filter<'_>) -> Result<Pack> {
    pack.extents.retain(|(extent, _)| is_wanted(extent));
    let (Some((_, first)), Some((_, last))) = (pack.extents.first(), pack.extents.last()) else {
        return Ok(Pack::new());
    };

    let mut base = 0;
    let mut bytes = pack.beginning;
    if last.end >= BEGINNING_BYTES {
        // One more byte shows a pack that has grown.
        base = first.start;
        bytes = get(archive, &pack.key, base..last.end + 1).await?;
    }
    if !(last.end..=pack.size).contains(&(base + bytes.len())) {
        return Err(Error::Damaged(pack.key));
    }

    // A few small extents must not keep a large buffer in memory.
    let wanted_bytes: usize = pack.extents.iter().map(|(_, place)| place.len()).sum();
    let is_sparse = wanted_bytes < bytes.len().max(BEGINNING_BYTES) / 2;

    let mut extents = Pack::new();
    for (extent, place) in pack.extents {
        let mut batches = bytes.slice(place.start - base..place.end - base);
        if crc32c(&batches) != extent.crc {
            return Err(Error::Damaged(pack.key));
        }
        if is_sparse {
            batches = Bytes::copy_from_slice(&batches);
        }
        extents.push((extent, batches));
    }
    Ok(extents)
}

/// Like a ranged read, but empty if the object ends before `range`.
async fn get(archive: &Archive, key: &str, range: Range<usize>) -> Result<Bytes> {
    match archive
        .get(key, Some(range.start as u64..range.end as u64))
        .await
    {
        // Stores report such a range like a failure of their own.
        Err(error) if !error.is_damage() => {
            let whole = archive.get(key, None).await?;
            Ok(whole.slice(range.start.min(whole.len())..range.end.min(whole.len())))
        }
        other => other,
    }
}
