"""Tests that take too long for every change. `cargo xtask qualify` runs them."""
