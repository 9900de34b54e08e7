//! Table functions.

use crate::Value;
use crate::eval::{Args, Outcome};

catalogue! { "TABLE":
    CUBE_EXPLODE ["(ARRAY<T>) -> ARRAY<T>"]
        "One row for each way to replace elements by NULL."
        Table(cube);

    EXPLODE ["(ARRAY<T>) -> T"]
        "One row for each element."
        Table(|args| Ok(args.get(0).clone()));
}

fn cube(args: &Args<'_>) -> Outcome {
    let elements = args.array(0);
    let present = elements.iter().filter(|element| !element.is_null()).count();
    args.work
        .check_room(args.get(0).size().saturating_mul(1 << present.min(30)))?;

    // `choice` has a bit for each element that is not NULL, the highest for the first.
    let row = |choice: usize| {
        let mut bit = 1 << present;
        Value::array(elements.iter().map(|element| {
            if !element.is_null() {
                bit >>= 1;
            }
            if choice & bit == 0 {
                Value::Null
            } else {
                element.clone()
            }
        }))
    };
    Ok(Value::array((0..1 << present).map(row)))
}
