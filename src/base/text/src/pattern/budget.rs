//! The steps that a search may still take.

/// An engine has run out of steps or memory.
pub(super) struct GaveUp;

#[derive(Default)]
pub(super) struct Budget {
    pub limit: usize,
    pub spent: usize,
}

impl Budget {
    /// Call it before the work. Steps that are refused do not count as taken.
    #[inline]
    pub fn spend(&mut self, steps: usize) -> Result<(), GaveUp> {
        if steps > self.limit.saturating_sub(self.spent) {
            return Err(GaveUp);
        }
        self.spent += steps;
        Ok(())
    }
}
