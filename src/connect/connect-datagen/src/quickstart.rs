//! The built-in schemas. They have the names, fields and types of those in Confluent's connector,
//! so that queries from tutorials work. The values are our own.

use serde_json::{Value as Json, json};

pub const NAMES: &[&str] = &[
    "clickstream",
    "clickstream_codes",
    "clickstream_users",
    "inventory",
    "orders",
    "pageviews",
    "product",
    "purchases",
    "ratings",
    "stock_trades",
    "stores",
    "transactions",
    "users",
    "users_",
];

pub struct Quickstart {
    pub schema: Json,
    pub key_field: &'static str,
}

/// `name` is in any case.
pub fn find(name: &str) -> Option<Quickstart> {
    let (schema, key_field) = match name.to_ascii_lowercase().as_str() {
        "clickstream" => (clickstream(), "ip"),
        "clickstream_codes" => (clickstream_codes(), "code"),
        "clickstream_users" => (clickstream_users(), "user_id"),
        "inventory" => (inventory(), "id"),
        "orders" => (orders(), "orderid"),
        "pageviews" => (pageviews(), "viewtime"),
        "product" => (product(), "id"),
        "purchases" => (purchases(), "id"),
        "ratings" => (ratings(), "rating_id"),
        "stock_trades" => (stock_trades(), "symbol"),
        "stores" => (stores(), "store_id"),
        "transactions" => (transactions(), "transaction_id"),
        "users" => (record("ksql.users", user_fields()), "userid"),
        "users_" => (users_with_contacts(), "userid"),
        _ => return None,
    };
    Some(Quickstart { schema, key_field })
}

fn clickstream() -> Json {
    let requests = [
        "GET /index.html HTTP/1.1",
        "GET /letters/1920.html HTTP/1.1",
        "GET /images/stamp.png HTTP/1.1",
        "POST /basket HTTP/1.1",
    ];
    let fields = vec![
        ("ip", matching(r"192\.0\.2\.[1-4][0-9]")),
        ("userid", range("int", 1, 40)),
        ("remote_user", one_of(&["-"])),
        ("time", counting("string", 1, 10)),
        ("_time", counting("long", 1, 10)),
        ("request", one_of(&requests)),
        (
            "status",
            one_of(&["200", "200", "302", "404", "405", "500"]),
        ),
        ("bytes", matching("[1-9][0-9]{2,3}")),
        ("referrer", one_of(&["-"])),
        ("agent", one_of(&["Mozilla/5.0", "curl/8.5.0"])),
    ];
    record("clickstream.events", fields)
}

fn clickstream_codes() -> Json {
    let codes = [
        (200, "OK"),
        (302, "Found"),
        (404, "Not Found"),
        (405, "Method Not Allowed"),
        (500, "Internal Server Error"),
    ];
    let rows = codes.map(|(code, definition)| json!({ "code": code, "definition": definition }));
    let fields = vec![("code", json!("int")), ("definition", json!("string"))];
    with_rows(record("clickstream.codes", fields), &rows)
}

fn clickstream_users() -> Json {
    let fields = vec![
        ("user_id", counting("int", 1, 1)),
        ("username", matching("(reader|writer|courier)_[1-9][0-9]")),
        ("registered_at", time_in_2025()),
        ("first_name", one_of(&["Ada", "Felice", "Max", "Ottla"])),
        ("last_name", one_of(&["Berger", "Novak", "Okafor", "Sato"])),
        ("city", one_of(&["Lisbon", "Nairobi", "Prague", "Vienna"])),
        ("level", one_of(&["Silver", "Gold", "Platinum"])),
    ];
    record("clickstream.users", fields)
}

fn inventory() -> Json {
    let fields = vec![
        ("id", counting("long", 0, 1)),
        ("quantity", range("long", 0, 500)),
        ("productid", counting("long", 0, 1)),
    ];
    record("ksql.inventory", fields)
}

fn orders() -> Json {
    let address = vec![
        ("city", matching("City_[1-9][0-9]?")),
        ("state", matching("State_[1-9]")),
        ("zipcode", range("long", 10_000, 100_000)),
    ];
    let fields = vec![
        ("ordertime", time_in_2025()),
        ("orderid", counting("int", 0, 1)),
        ("itemid", matching("Item_[1-9][0-9]?")),
        ("orderunits", range("double", 1, 10)),
        ("address", record("ksql.address", address)),
    ];
    record("ksql.orders", fields)
}

fn pageviews() -> Json {
    let fields = vec![
        ("viewtime", counting("long", 1, 10)),
        ("userid", user_id()),
        ("pageid", matching("Page_[1-9][0-9]")),
    ];
    record("ksql.pageviews", fields)
}

fn product() -> Json {
    let fields = vec![
        ("id", counting("long", 0, 1)),
        ("name", matching("(Ink|Paper|Pen|Stamp) [A-Z][0-9]")),
        ("description", one_of(&["new", "used", "made to order"])),
        ("price", range("double", 1, 100)),
    ];
    record("ksql.product", fields)
}

fn purchases() -> Json {
    let mut price = range("bytes", 1, 80);
    price["logicalType"] = json!("decimal");
    price["precision"] = json!(4);
    price["scale"] = json!(2);

    let fields = vec![
        ("id", counting("long", 0, 1)),
        ("item_type", one_of(&["envelope", "ink", "paper", "stamp"])),
        ("quantity", range("long", 1, 12)),
        ("price_per_unit", price),
    ];
    record("datagen.example.purchase", fields)
}

fn ratings() -> Json {
    let messages = ["on time", "lost my luggage", "friendly crew", "never again"];
    let fields = vec![
        ("rating_id", counting("long", 1, 1)),
        ("user_id", range("int", 1, 21)),
        ("stars", range("int", 1, 6)),
        ("route_id", range("int", 1, 10_000)),
        ("rating_time", counting("long", 1, 10)),
        ("channel", one_of(&["android", "iOS", "iOS-test", "web"])),
        ("message", one_of(&messages)),
    ];
    record("ksql.ratings", fields)
}

fn stock_trades() -> Json {
    let fields = vec![
        ("side", one_of(&["BUY", "SELL"])),
        ("quantity", range("int", 1, 5000)),
        ("symbol", one_of(&["INK", "PAPR", "POST", "STMP", "WIRE"])),
        ("price", range("int", 10, 1000)),
        ("account", matching("ACCOUNT[1-5]")),
        ("userid", user_id()),
    ];
    record("ksql.StockTrade", fields)
}

fn stores() -> Json {
    let stores = [
        (1, "Albany", "NY"),
        (2, "Boise", "ID"),
        (3, "Denver", "CO"),
        (4, "Madison", "WI"),
        (5, "Salem", "OR"),
    ];
    let rows =
        stores.map(|(id, city, state)| json!({"store_id": id, "city": city, "state": state}));
    let fields = vec![
        ("store_id", json!("int")),
        ("city", json!("string")),
        ("state", json!("string")),
    ];
    with_rows(record("datagen.example.stores", fields), &rows)
}

fn transactions() -> Json {
    let fields = vec![
        ("transaction_id", counting("long", 1, 1)),
        ("card_id", range("long", 1, 25)),
        ("user_id", user_id()),
        ("purchase_id", counting("long", 0, 1)),
        ("store_id", range("int", 1, 6)),
    ];
    record("datagen.example.transactions", fields)
}

fn user_fields() -> Vec<(&'static str, Json)> {
    vec![
        ("registertime", time_in_2025()),
        ("userid", user_id()),
        ("regionid", matching("Region_[1-9]")),
        ("gender", one_of(&["FEMALE", "MALE", "OTHER"])),
    ]
}

fn users_with_contacts() -> Json {
    let interests = json!({
        "type": "array",
        "items": one_of(&["Books", "Game", "Music", "News", "Travel"]),
        "arg.properties": { "length": 2 },
    });
    let contacts = [
        json!({ "phone": "5185550101", "city": "Albany", "state": "NY", "zipcode": "12207" }),
        json!({ "phone": "2085550102", "city": "Boise", "state": "ID", "zipcode": "83702" }),
        json!({ "phone": "3035550103", "city": "Denver", "state": "CO", "zipcode": "80202" }),
    ];
    let contact = with_rows(json!({ "type": "map", "values": "string" }), &contacts);

    let mut fields = user_fields();
    fields.extend([("interests", interests), ("contactinfo", contact)]);
    record("ksql.users", fields)
}

/// The same in all schemas, so that their topics can be joined.
fn user_id() -> Json {
    matching("User_[1-9]")
}

fn time_in_2025() -> Json {
    range("long", 1_735_689_600_000, 1_767_225_600_000)
}

fn record(name: &str, fields: Vec<(&str, Json)>) -> Json {
    let field = |(name, of)| json!({ "name": name, "type": of });
    let fields: Vec<Json> = fields.into_iter().map(field).collect();
    json!({ "type": "record", "name": name, "fields": fields })
}

fn with_rows(mut of: Json, rows: &[Json]) -> Json {
    of["arg.properties"] = json!({ "options": rows });
    of
}

fn one_of(options: &[&str]) -> Json {
    json!({ "type": "string", "arg.properties": { "options": options } })
}

fn matching(regex: &str) -> Json {
    json!({ "type": "string", "arg.properties": { "regex": regex } })
}

fn range(of: &str, min: i64, end: i64) -> Json {
    json!({ "type": of, "arg.properties": { "range": { "min": min, "max": end } } })
}

fn counting(of: &str, start: i64, step: i64) -> Json {
    json!({ "type": of, "arg.properties": { "iteration": { "start": start, "step": step } } })
}
