//! The arguments of operations and faults as types. A struct in `arguments!` is the only
//! description of one kind's arguments: the reader of plans, the manual and the code that performs
//! the kind all follow from it.

use super::{Args, PlanError};

/// The type of one argument: a number, a `bool` that is written as 0 or 1, or an enum of `words!`.
pub trait Argument: Sized {
    /// The words that it may be. A number has none.
    const WORDS: &[&str] = &[];

    /// Reads the argument `key`.
    fn read(args: &Args, key: &str) -> Result<Self, PlanError>;

    /// Its text in a plan.
    fn text(&self) -> String;
}

/// All arguments of one kind of operation or fault. `arguments!` implements it.
pub trait Arguments: Sized {
    /// The arguments that are numbers.
    const NUMBERS: &[&str];
    /// The arguments that are words, with their allowed values.
    const WORDS: &[(&str, &[&str])];

    /// Reads all fields, and ignores other arguments.
    fn read(args: &Args) -> Result<Self, PlanError>;

    /// Reads the arguments of a plan that was drawn or checked.
    ///
    /// # Panics
    /// If an argument is missing or invalid. The message names it.
    fn of(args: &Args) -> Self {
        Self::read(args).unwrap_or_else(|error| panic!("the plan is invalid: {error}"))
    }
}

impl Arguments for () {
    const NUMBERS: &[&str] = &[];
    const WORDS: &[(&str, &[&str])] = &[];

    fn read(_: &Args) -> Result<(), PlanError> {
        Ok(())
    }
}

macro_rules! numbers {
    ($($type:ty),+) => {$(
        impl Argument for $type {
            fn read(args: &Args, key: &str) -> Result<$type, PlanError> {
                let number: i64 = args.get(key)?;
                <$type>::try_from(number).map_err(|_| {
                    let limit = if number < 0 {
                        format!("{} or more", <$type>::MIN)
                    } else {
                        format!("at most {}", <$type>::MAX)
                    };
                    PlanError::new(format!("`{key}={number}` is out of range")).expected(limit)
                })
            }

            fn text(&self) -> String {
                self.to_string()
            }
        }
    )+};
}

numbers!(u8, u16, u32, u64, usize, i16, i32, i64);

impl Argument for bool {
    fn read(args: &Args, key: &str) -> Result<bool, PlanError> {
        Ok(u64::read(args, key)? > 0)
    }

    fn text(&self) -> String {
        u8::from(*self).to_string()
    }
}

/// The key of a field: `type` for `r#type`.
pub const fn key(field: &str) -> &str {
    match field.as_bytes() {
        [b'r', b'#', ..] => field.split_at(2).1,
        _ => field,
    }
}

/// How many of `keys` are numbers.
///
/// # Panics
/// At compile time, if a number follows a word.
pub const fn count_numbers(keys: &[(&str, &[&str])]) -> usize {
    let mut count = 0;
    let mut index = 0;
    while index < keys.len() {
        if keys[index].1.is_empty() {
            assert!(count == index, "declare numbers before words");
            count += 1;
        }
        index += 1;
    }
    count
}

/// Declares a struct whose fields are the arguments of the same names, numbers first. It implements
/// [`Arguments`], and converts into [`Args`]. A name from a table, which code only passes on, is
/// declared as `user: &'static str as USERS`.
#[doc(hidden)]
#[macro_export]
macro_rules! arguments {
    (
        $(#[$doc:meta])*
        $visibility:vis struct $name:ident {
            $($(#[$field_doc:meta])* $field:ident: $type:ty $(as $table:path)?,)+
        }
    ) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug)]
        $visibility struct $name { $($(#[$field_doc])* $visibility $field: $type,)+ }

        const _: () = {
            use $crate::plan::typed::{Arguments, count_numbers, key};
            use $crate::plan::{Args, PlanError};

            const KEYS: &[(&str, &[&str])] =
                &[$((key(stringify!($field)), $crate::arguments!(@words $type $(, $table)?)),)+];
            const COUNT: usize = count_numbers(KEYS);

            impl Arguments for $name {
                const NUMBERS: &[&str] = [$(key(stringify!($field)),)+].split_at(COUNT).0;
                const WORDS: &[(&str, &[&str])] = KEYS.split_at(COUNT).1;

                fn read(args: &Args) -> Result<$name, PlanError> {
                    Ok($name {$(
                        $field: $crate::arguments!(@read args, key(stringify!($field)) $(, $table)?),
                    )+})
                }
            }

            impl From<$name> for Args {
                fn from(typed: $name) -> Args {
                    Args::new()$(.with(
                        key(stringify!($field)),
                        $crate::arguments!(@text typed.$field $(, $table)?),
                    ))+
                }
            }
        };
    };

    // A field with a type of its own.
    (@words $type:ty) => { <$type as $crate::plan::typed::Argument>::WORDS };
    (@read $args:expr, $key:expr) => { $crate::plan::typed::Argument::read($args, $key)? };
    (@text $value:expr) => { $crate::plan::typed::Argument::text(&$value) };

    // A name from a table.
    (@words $type:ty, $table:path) => { &$table };
    (@read $args:expr, $key:expr, $table:path) => { $table[$args.position($key, &$table)?] };
    (@text $value:expr, $table:path) => { $value };
}

/// Declares an enum whose values are words in a plan.
#[doc(hidden)]
#[macro_export]
macro_rules! words {
    (
        $(#[$doc:meta])*
        $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $word:literal,)+ }
    ) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum $name { $($(#[$variant_doc])* $variant,)+ }

        impl $name {
            /// All values.
            pub const ALL: &[$name] = &[$($name::$variant,)+];

            /// Its word in plans.
            pub const fn word(self) -> &'static str {
                match self { $($name::$variant => $word,)+ }
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.word())
            }
        }

        impl std::str::FromStr for $name {
            type Err = ();
            fn from_str(word: &str) -> Result<$name, ()> {
                match word { $($word => Ok($name::$variant),)+ _ => Err(()) }
            }
        }

        impl $crate::plan::typed::Argument for $name {
            const WORDS: &[&str] = &[$($word,)+];

            fn read(args: &$crate::plan::Args, key: &str) -> Result<$name, $crate::plan::PlanError> {
                Ok($name::ALL[args.position(key, Self::WORDS)?])
            }

            fn text(&self) -> String {
                self.to_string()
            }
        }
    };
}

pub use {arguments, words};

#[cfg(test)]
mod tests {
    use super::*;

    words! {
        End {
            Close = "close",
            Kill = "kill",
        }
    }

    arguments! {
        struct Member {
            group: u16,
            quiet: bool,
            end: End,
        }
    }

    fn read(line: &str) -> Result<Member, String> {
        Member::read(&line.split(' ').collect()).map_err(|error| error.to_string())
    }

    #[test]
    fn a_struct_describes_reads_and_writes_its_arguments() {
        assert_eq!(Member::NUMBERS, ["group", "quiet"]);
        assert_eq!(Member::WORDS, [("end", ["close", "kill"].as_slice())]);

        let member = read("group=7 quiet=1 end=kill").unwrap();
        assert_eq!(member.end, End::Kill);
        assert_eq!(Args::from(member).to_string(), " end=kill group=7 quiet=1");
    }

    #[test]
    fn a_wrong_argument_is_refused_by_name() {
        assert_eq!(
            read("group=7 quiet=0 end=kil").unwrap_err(),
            "`end=kil` is invalid; expected one of close, kill; did you mean `kill`?"
        );
        assert_eq!(
            read("group=65536 quiet=0 end=kill").unwrap_err(),
            "`group=65536` is out of range; expected at most 65535"
        );
        assert_eq!(
            read("group=7 end=kill").unwrap_err(),
            "`quiet=` is missing; expected a whole number"
        );
    }
}
