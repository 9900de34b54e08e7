//! The type `money`.

use milena_connect_api::Value;
use milena_connect_changes::decimal::numeric;

use super::{Decimals, Modes};

/// Symbols and separators depend on the locale, so only the digits and the sign count.
pub fn money(text: &str, modes: &Modes) -> Option<Value> {
    let mut units = 0u64;
    for digit in text.bytes().filter(u8::is_ascii_digit) {
        units = units
            .checked_mul(10)?
            .checked_add(u64::from(digit - b'0'))?;
    }

    // Round half up to the places that the field keeps.
    let is_precise = modes.decimals == Decimals::Precise;
    let places = if is_precise {
        modes.server_money_places.min(modes.money_places)
    } else {
        modes.server_money_places
    };
    let power = |exponent: i32| 10u64.checked_pow(exponent.try_into().ok()?);
    let divisor = power(modes.server_money_places - places)?;
    let one = power(places)?;
    let rounded = units.checked_add(divisor / 2)? / divisor;

    let sign = if text.contains(['-', '(']) { "-" } else { "" };
    let width = places as usize;
    let plain = if places == 0 {
        format!("{sign}{rounded}")
    } else {
        format!("{sign}{}.{:0width$}", rounded / one, rounded % one)
    };

    let scale = is_precise.then_some(modes.money_places);
    numeric(&plain, scale, modes.decimals)
}
