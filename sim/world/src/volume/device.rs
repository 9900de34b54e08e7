//! What a device charges for its work, and when it is done. Pure.
//!
//! A request waits for a place in the queue, and then for its turn under the limits on operations
//! and bytes. Turns are in the order of arrival, and an idle device saves up nothing. A sync then
//! takes its fixed time, during which it keeps its place and other requests go on.

use std::time::Duration;

use crate::executor::nanos;

/// A larger write counts as several operations.
const OPERATION_BYTES_MAX: u64 = 256 << 10;
/// Must equal `SYNCS_AT_ONCE_MAX` of `milena-host`.
pub(crate) const HOST_SYNCS_AT_ONCE: u16 = 32;

/// The costs and limits of a device. No limit may be zero.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct DiskPrices {
    /// The time to sync one file or directory, after its bytes are written.
    pub sync: Duration,
    /// How many writes and syncs the device works on at once.
    pub queue_depth: u16,
    /// A sync is one operation, and so is each write of up to 256 KiB.
    pub operations_per_second: u64,
    /// The limit on written bytes.
    pub bytes_per_second: u64,
    /// How many files of one group the process syncs at the same time.
    pub syncs_at_once: u16,
}

impl DiskPrices {
    /// A local NVMe drive for servers.
    pub const NVME: DiskPrices = DiskPrices {
        sync: Duration::from_micros(100),
        queue_depth: 64,
        operations_per_second: 200_000,
        bytes_per_second: 2_000_000_000,
        syncs_at_once: HOST_SYNCS_AT_ONCE,
    };

    /// A volume of a cloud, which rations operations and bytes.
    pub const CLOUD: DiskPrices = DiskPrices {
        sync: Duration::from_micros(1_500),
        queue_depth: 32,
        operations_per_second: 10_000,
        bytes_per_second: 500_000_000,
        syncs_at_once: HOST_SYNCS_AT_ONCE,
    };

    /// A spinning disk, which moves its head for each sync.
    pub const SPINNING: DiskPrices = DiskPrices {
        sync: Duration::from_millis(8),
        queue_depth: 1,
        operations_per_second: 1_000,
        bytes_per_second: 150_000_000,
        syncs_at_once: HOST_SYNCS_AT_ONCE,
    };
}

/// The work that a disk was given since it got its prices.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct DiskUsage {
    /// Syncs of files and directories.
    pub syncs: u64,
    /// Syncs and writes.
    pub operations: u64,
    /// Written bytes, in whole pages.
    pub bytes: u64,
}

pub(crate) struct Device {
    pub(crate) prices: DiskPrices,
    pub(crate) usage: DiskUsage,
    /// When each place in the queue is free.
    places_ns: Vec<u64>,
    next_operation_ns: u64,
    /// When all bytes so far are written.
    written_ns: u64,
}

impl Device {
    pub(crate) fn new(prices: DiskPrices) -> Device {
        assert!(
            prices.queue_depth > 0
                && prices.syncs_at_once > 0
                && prices.operations_per_second > 0
                && prices.bytes_per_second > 0,
            "a limit of the disk is zero: {prices:?}"
        );

        Device {
            prices,
            usage: DiskUsage::default(),
            places_ns: vec![0; prices.queue_depth.into()],
            next_operation_ns: 0,
            written_ns: 0,
        }
    }

    /// Writes `bytes`. Returns when that ends.
    pub(crate) fn write(&mut self, now_ns: u64, bytes: u64) -> u64 {
        if bytes == 0 {
            return now_ns;
        }
        self.serve(now_ns, bytes.div_ceil(OPERATION_BYTES_MAX), bytes, 0)
    }

    /// Writes the last `bytes` of a file, and syncs it. Returns when that ends.
    pub(crate) fn sync(&mut self, now_ns: u64, bytes: u64) -> u64 {
        self.usage.syncs += 1;
        let operations = bytes.div_ceil(OPERATION_BYTES_MAX) + 1;
        self.serve(now_ns, operations, bytes, nanos(self.prices.sync))
    }

    /// Finishes the requests that it has, and then does nothing for `span`.
    pub(crate) fn pause(&mut self, now_ns: u64, span: Duration) {
        let idle_ns = self.places_ns.iter().copied().fold(now_ns, u64::max);
        self.places_ns.fill(idle_ns.saturating_add(nanos(span)));
    }

    fn serve(&mut self, now_ns: u64, operations: u64, bytes: u64, fixed_ns: u64) -> u64 {
        self.usage.operations += operations;
        self.usage.bytes += bytes;

        let place_ns = self
            .places_ns
            .iter_mut()
            .min()
            .expect("the depth is not zero");
        let start_ns = now_ns.max(*place_ns).max(self.next_operation_ns);

        let operation_rate = self.prices.operations_per_second;
        let last_operation_ns = after(start_ns, operations - 1, operation_rate);
        self.next_operation_ns = after(start_ns, operations, operation_rate);

        let first_byte_ns = start_ns.max(self.written_ns);
        self.written_ns = after(first_byte_ns, bytes, self.prices.bytes_per_second);

        *place_ns = self
            .written_ns
            .max(last_operation_ns)
            .saturating_add(fixed_ns);
        *place_ns
    }
}

/// When `amount` is done, at a rate of `per_second` from `start_ns` on.
pub(crate) fn after(start_ns: u64, amount: u64, per_second: u64) -> u64 {
    let takes_ns = u128::from(amount) * 1_000_000_000 / u128::from(per_second);
    u64::try_from(u128::from(start_ns) + takes_ns).unwrap_or(u64::MAX)
}
