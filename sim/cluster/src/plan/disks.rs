//! The kinds of priced disks, as plans and `sim bench` name them.

use milena_world::DiskPrices;

use super::typed::words;

words! {
    /// A kind of disk.
    DiskKind {
        /// A local NVMe drive.
        Nvme = "nvme",
        /// A volume of a cloud.
        Cloud = "cloud",
        /// A spinning disk.
        Spinning = "spinning",
    }
}

impl DiskKind {
    /// Its costs and limits.
    pub fn prices(self) -> DiskPrices {
        match self {
            DiskKind::Nvme => DiskPrices::NVME,
            DiskKind::Cloud => DiskPrices::CLOUD,
            DiskKind::Spinning => DiskPrices::SPINNING,
        }
    }
}
