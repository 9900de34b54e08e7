"""Short tests of the binary with the programs of others. Every change runs them."""
