//! Changes who the voters are, and how they are identified (KIP-853).

mod change;
mod join;
mod removal;
mod upgrade;
