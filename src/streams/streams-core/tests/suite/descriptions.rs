//! What `Topology::describe` prints. The names in it are also those of stores and internal topics.

use milena_streams_core::*;

use crate::support::{ms, stream, table, topology};

#[test]
fn the_description_lists_operators_stores_and_topics() {
    let topology = topology(|builder| {
        builder.global_table("g", Serde::string(), Serde::string(), "all");
        stream(builder, "a")
            .group_by(|_, value| value.clone())
            .count("n");
    });

    insta::assert_snapshot!(topology.describe());
}

#[test]
fn a_join_of_two_streams_has_a_store_for_each_side() {
    let topology = topology(|builder| {
        let orders = stream(builder, "orders");
        let payments = stream(builder, "payments");
        orders
            .join(&payments, JoinWindows::of(ms(5)), |order, payment| {
                format!("{order}{payment}")
            })
            .to("paid");
    });

    insta::assert_snapshot!(topology.describe());
}

#[test]
fn a_stream_with_new_keys_is_repartitioned_before_it_joins_a_table() {
    let topology = topology(|builder| {
        let customers = table(builder, "customers");
        let orders = stream(builder, "orders").select_key(|_, customer| customer.cloned());
        orders
            .join_table(&customers, |order, customer| format!("{order}{customer}"))
            .to("addressed");
    });

    insta::assert_snapshot!(topology.describe());
}
