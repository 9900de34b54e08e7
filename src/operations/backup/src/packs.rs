//! Reads packs in order, several at a time, and only the part of each that is wanted.

use std::ops::Range;

use futures_util::stream::{self, BoxStream, StreamExt};
use milena_batch::{Batch, Limits, Record, crc32c};
use milena_client::Bytes;

use crate::archive::Archive;
use crate::error::{Error, Result};
use crate::format::{Extent, frame_bytes, unseal};

/// The first read of a pack. It has the list of extents, and all of a quiet cluster's pack.
const BEGINNING_BYTES: usize = 64 << 10;
const BEGINNINGS_AT_ONCE: usize = 16;
const BODIES_AT_ONCE: usize = 4;

/// Chooses extents.
pub(crate) type Filter<'a> = &'a (dyn Fn(&Extent) -> bool + Sync);

/// What was read of a pack.
pub(crate) struct Pack {
    pub key: String,
    /// Its extents but the damaged ones. The wanted ones have their checked bytes.
    pub extents: Vec<(Extent, Option<Bytes>)>,
    /// Set if the pack is missing, cut or changed.
    pub damage: Option<Error>,
}

struct Opened {
    key: String,
    beginning: Bytes,
    /// With their positions in the pack.
    extents: Vec<(Extent, Range<usize>)>,
    size: usize,
}

/// One result for each of `keys`.
pub(crate) fn read<'a>(
    archive: &'a Archive,
    keys: Vec<String>,
    is_wanted: Filter<'a>,
) -> BoxStream<'a, Result<Pack>> {
    stream::iter(keys)
        .map(move |key| open(archive, key))
        .buffered(BEGINNINGS_AT_ONCE)
        .map(move |opened| async move { read_extents(archive, opened?, is_wanted).await })
        .buffered(BODIES_AT_ONCE)
        .map(|read| match &read {
            Err(error @ (Error::Missing(key) | Error::Damaged(key))) => Ok(Pack {
                key: key.clone(),
                extents: Vec::new(),
                damage: Some(error.clone()),
            }),
            _ => read,
        })
        .boxed()
}

/// The batches of an extent of the pack `key`.
pub(crate) fn batches(key: &str, mut bytes: Bytes) -> Result<Vec<Batch>> {
    let mut batches = Vec::new();
    while !bytes.is_empty() {
        let batch = Batch::split_first(&mut bytes).ok().flatten();
        batches.push(batch.ok_or_else(|| Error::Damaged(key.to_owned()))?);
    }
    Ok(batches)
}

/// The records of `batch` that a client gets.
pub(crate) fn records(batch: &Batch) -> Result<Vec<Record>> {
    if batch.header.attributes.is_control() {
        return Ok(Vec::new());
    }
    let records = batch
        .records(&Limits::default())
        .and_then(Iterator::collect);
    records.map_err(|error| {
        let offset = batch.header.base_offset;
        Error::Refused(format!(
            "a saved batch at offset {offset} cannot be read: {error}"
        ))
    })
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

async fn read_extents(archive: &Archive, pack: Opened, is_wanted: Filter<'_>) -> Result<Pack> {
    let mut wanted = pack.extents.clone();
    wanted.retain(|(extent, _)| is_wanted(extent));

    let mut base = 0;
    let mut bytes = pack.beginning;
    if let (Some((_, first)), Some((_, last))) = (wanted.first(), wanted.last())
        && last.end >= BEGINNING_BYTES
    {
        // One more byte shows a pack that has grown.
        base = first.start;
        bytes = get(archive, &pack.key, base..last.end + 1).await?;
    }
    let mut is_damaged = base + bytes.len() > pack.size;

    // A few small extents must not keep a large buffer in memory.
    let wanted_bytes: usize = wanted.iter().map(|(_, place)| place.len()).sum();
    let is_sparse = wanted_bytes < bytes.len().max(BEGINNING_BYTES) / 2;

    // Each extent has its own checksum, so damage costs no other partition its records.
    let mut extents = Vec::new();
    for (extent, place) in pack.extents {
        if !is_wanted(&extent) {
            extents.push((extent, None));
            continue;
        }
        let batches = bytes.get(place.start - base..place.end - base);
        match batches.filter(|batches| crc32c(batches) == extent.crc) {
            Some(batches) if is_sparse => {
                extents.push((extent, Some(Bytes::copy_from_slice(batches))))
            }
            Some(batches) => extents.push((extent, Some(bytes.slice_ref(batches)))),
            None => is_damaged = true,
        }
    }
    Ok(Pack {
        damage: is_damaged.then(|| Error::Damaged(pack.key.clone())),
        key: pack.key,
        extents,
    })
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
