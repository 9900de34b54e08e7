//! A limit that several users share, and that one of them cannot use up for the others.

use std::collections::BTreeMap;

/// A user's share is the limit divided by this.
const SHARES: usize = 10;

/// Counts what each user holds of something that cannot be taken back, such as a group.
///
/// Any user may take what is free. Beyond the limit, each user still gets its *share*, a tenth of
/// the limit, until the total is twice the limit. No user counts for more than the limit there.
#[derive(Clone, Debug)]
pub struct SharedLimit<User> {
    limit: usize,
    total: usize,
    held: BTreeMap<User, usize>,
}

impl<User: Ord + Clone> SharedLimit<User> {
    /// Nothing is held yet.
    pub fn new(limit: usize) -> SharedLimit<User> {
        SharedLimit {
            limit,
            total: 0,
            held: BTreeMap::new(),
        }
    }

    /// The limit.
    pub fn limit(&self) -> usize {
        self.limit
    }

    /// Changes the limit. What is held stays.
    pub fn set_limit(&mut self, limit: usize) {
        self.limit = limit;
    }

    /// What all users hold.
    pub fn total(&self) -> usize {
        self.total
    }

    /// How much more `user` may take.
    pub fn room(&self, user: &User) -> usize {
        let free = self.limit.saturating_sub(self.total);

        let held = self.held.get(user).copied().unwrap_or(0);
        let rest_of_share = (self.limit / SHARES).saturating_sub(held);
        if rest_of_share <= free {
            return free;
        }

        // One user can hold more than the limit if that was lowered, or if the user stands for all
        // whose names were lost in a restart. That must not take the shares of the others away.
        let counted: usize = self.held.values().map(|held| self.limit.min(*held)).sum();
        let below_ceiling = self.limit.saturating_mul(2).saturating_sub(counted);
        free.max(rest_of_share.min(below_ceiling))
    }

    /// Counts `amount` for `user`, even if there is no room.
    pub fn take(&mut self, user: &User, amount: usize) {
        if amount > 0 {
            *self.held.entry(user.clone()).or_default() += amount;
            self.total += amount;
        }
    }

    /// Frees `amount`.
    ///
    /// # Panics
    ///
    /// If `user` holds less.
    pub fn release(&mut self, user: &User, amount: usize) {
        let held = self.held.remove(user).unwrap_or(0);
        assert!(amount <= held, "a user releases only what it has taken");

        self.total -= held;
        self.take(user, held - amount);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_that_takes_everything_leaves_ten_others_their_shares() {
        let mut limit: SharedLimit<u8> = SharedLimit::new(100);
        assert_eq!(limit.room(&0), 100);
        limit.take(&0, 100);

        for user in 1..=10 {
            assert_eq!(limit.room(&(user - 1)), 0);
            assert_eq!(limit.room(&user), 10);
            limit.take(&user, 10);
        }
        assert_eq!(limit.room(&11), 0);

        limit.release(&0, 4);
        assert_eq!(limit.room(&0), 0);
        assert_eq!(limit.room(&11), 4);
    }

    #[test]
    fn a_user_far_above_the_limit_leaves_the_others_their_shares() {
        let mut limit: SharedLimit<u8> = SharedLimit::new(100);
        limit.take(&0, 500);
        assert_eq!(limit.room(&0), 0);
        assert_eq!(limit.room(&1), 10);
    }
}
