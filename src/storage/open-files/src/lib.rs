//! Lets a node have more files than descriptors.
//!
//! [`OpenFiles::runtime`] is a runtime whose log directories keep a bounded set of files open. To
//! the logs, a file is a handle that stays valid. Behind it, the descriptor is closed when others
//! need its place, and opened again at the next use. Three rules hide that:
//!
//! 1. **A file is synced before it is closed** (`set`). Linux reports a failed write-back to the
//!    descriptors that are open, and may forget it when there are none. If that sync fails, every
//!    later sync of the directory's partitions fails too.
//! 2. **A handle follows its file, not its name** (`names`). Renames move it along. If the file is
//!    removed or replaced, the handle loses its name, so it can never open another file. The latest
//!    such files stay open for their readers; reads of the others fail.
//! 3. **A lack of descriptors is not a disk error** (`shortage`). The operation closes files, waits
//!    and tries again.
//!
//! Nothing waits for a place in the set while it holds one, so one request or one group commit may
//! use any number of files. The metadata log and the checkpoints are not in the set.

mod directory;
mod disk;
mod entry;
mod handle;
mod metrics;
mod names;
mod network;
mod open_files;
mod set;
mod shares;
mod shortage;

pub use open_files::OpenFiles;
pub use shares::{Settings, Shares, http_connections};
