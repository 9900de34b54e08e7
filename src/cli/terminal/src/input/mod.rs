//! What commands read: files, the environment, passwords, and values as people write them.

pub mod ambiguity;
pub mod arguments;
pub mod client_file;
pub mod configuration;
pub mod http_login;
pub mod memory;
pub mod password;
pub mod position;
pub mod profiles;
pub mod script;
pub mod separator;
pub mod sources;
pub mod text;
pub mod time;
