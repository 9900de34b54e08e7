//! The settings of healing. Only the active controller reads them.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::settings::{long, millis};
use crate::{Dynamic, Settings};

/// `milena.healing.*`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct HealingConfig {
    /// `milena.healing.mode`.
    pub mode: HealingMode,
    /// `milena.healing.hold`.
    pub hold: HealingHold,
    /// `milena.healing.approved`.
    pub approved: Vec<String>,
    /// `milena.healing.absence.ms`.
    pub absence: Duration,
    /// `milena.healing.bytes.per.second`.
    pub bytes_per_second: u64,
    /// `milena.healing.disk.percent`, from 20 to 100.
    pub disk_percent: u64,
}

/// What healing does by itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum HealingMode {
    /// Nothing.
    Off,
    /// It plans moves.
    Advise,
    /// It plans moves, and makes them.
    Act,
}

/// How an operator has stopped healing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum HealingHold {
    /// Not at all.
    None,
    /// It starts no moves.
    Pause,
    /// It also cancels its moves.
    Cancel,
}

impl HealingConfig {
    /// The prefix of all keys.
    pub const PREFIX: &str = "milena.healing.";
    /// The key of [`HealingConfig::hold`].
    pub const HOLD: &str = "milena.healing.hold";
    /// The key of [`HealingConfig::approved`].
    pub const APPROVED: &str = "milena.healing.approved";

    /// The `settings` of a controller, under the dynamic defaults of the `cluster`.
    pub fn new(settings: &Settings, cluster: &BTreeMap<String, String>) -> HealingConfig {
        let own = &BTreeMap::new();
        let settings = &settings.under(Dynamic { own, cluster });

        let mode = match settings.get("milena.healing.mode").map(str::trim) {
            Some("off") => HealingMode::Off,
            Some("act") => HealingMode::Act,
            _ => HealingMode::Advise,
        };

        // A controller that did not know the key may have stored any value. It was meant to stop.
        let hold = match cluster.get(Self::HOLD).map(|hold| hold.trim()) {
            None | Some("none") => HealingHold::None,
            Some("cancel") => HealingHold::Cancel,
            Some(_) => HealingHold::Pause,
        };

        let approved = cluster.get(Self::APPROVED).into_iter();
        let approved = approved.flat_map(|list| list.split(','));

        HealingConfig {
            mode,
            hold,
            approved: approved.map(|item| item.trim().to_owned()).collect(),
            absence: millis(settings, "milena.healing.absence.ms"),
            bytes_per_second: long(settings, "milena.healing.bytes.per.second").unsigned_abs(),
            disk_percent: long(settings, "milena.healing.disk.percent").unsigned_abs(),
        }
    }
}

impl HealingMode {
    /// The value of the setting.
    pub fn name(self) -> &'static str {
        match self {
            HealingMode::Off => "off",
            HealingMode::Advise => "advise",
            HealingMode::Act => "act",
        }
    }
}

impl HealingHold {
    /// The value of the setting.
    pub fn name(self) -> &'static str {
        match self {
            HealingHold::None => "none",
            HealingHold::Pause => "pause",
            HealingHold::Cancel => "cancel",
        }
    }
}
