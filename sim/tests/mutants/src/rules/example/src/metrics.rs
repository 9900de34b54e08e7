//! A module that gets no mutants.

fn count(total: &mut u32) {
    *total += 1;
}
