//! State stores. Every kind is a layout of keys and values in one ordered map of bytes, the
//! [`Store`].

mod cache;
mod raw;
mod segments;
mod spec;
mod state;
mod view;

pub use raw::{MemoryStore, Read, Store};
pub(crate) use raw::{PAGE, last_key, next_cursor, page_after};
pub(crate) use segments::{Segments, Slot, SlotKind};
pub(crate) use spec::Layout;
pub use spec::{Changelog, ChangelogRecord, StoreSpec};
pub(crate) use state::{ABSENT, State, Stored};
pub(crate) use view::Row;
pub use view::{Entry, KeyValueView, SessionView, WindowView};
