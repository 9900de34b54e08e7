//! Functions on strings that hold JSON.

use milena_text::json::{Json, Syntax};

use super::call::{Call, Prepared};
use super::strings::bounded_array;
use crate::error::excerpt;
use crate::eval::{Args, Kernel, Outcome, kernel};
use crate::value::{check_size, to_json};
use crate::{Decimal, EvalError, MAX_DEPTH, SqlError, Value};

catalogue! { "JSON":
    EXTRACTJSONFIELD ["(STRING, STRING) -> STRING"]
        "The value at a path such as $.items[0].name."
        Prepare(extract);

    IS_JSON_STRING ["(STRING) -> BOOLEAN"]
        "Whether the text is JSON."
        Nullable(|args| Ok(parse(args.text(0)).is_ok().into()));

    JSON_ARRAY_CONTAINS ["(STRING, ANY) -> BOOLEAN"]
        "Whether a JSON array has the value."
        Nullable(contains);

    JSON_ARRAY_LENGTH ["(STRING) -> INT"]
        "The number of elements of a JSON array."
        Strict(|args| elements(args, |all| Ok(Value::Int(all.len() as i32))));

    JSON_CONCAT ["(STRING, STRING...) -> STRING"]
        "Merges JSON objects; joins anything else into one array."
        Strict(concat);

    JSON_ITEMS ["(STRING) -> ARRAY<STRING>"]
        "The elements of a JSON array, each as JSON."
        Strict(items);

    JSON_KEYS ["(STRING) -> ARRAY<STRING>"]
        "The names in a JSON object."
        Strict(keys);

    JSON_RECORDS ["(STRING) -> MAP<STRING, STRING>"]
        "The members of a JSON object."
        Strict(records);

    TO_JSON_STRING ["(ANY) -> STRING"]
        "The value as JSON."
        PrepareNullable(to_json_string);
}

/// Reads the first value of the text; like ksqlDB, it ignores what follows.
fn parse(text: &str) -> Result<Json<'_>, EvalError> {
    check_size(text.len())?;
    match Json::parse_first(text, Syntax::Standard, MAX_DEPTH) {
        Ok((json, _)) => Ok(json),
        Err(_) => Err(EvalError::new("The text is not valid JSON.")),
    }
}

/// A member by its name, or an element by its index from 0.
fn child<'j, 'a>(json: &'j Json<'a>, step: &str) -> Option<&'j Json<'a>> {
    match json {
        Json::Array(elements) => elements.get(step.parse::<usize>().ok()?),
        _ => json.get(step),
    }
}

/// A string without its quotes, and anything else as JSON.
fn unquoted(json: &Json<'_>) -> String {
    json.as_str()
        .map_or_else(|| json.to_string(), str::to_owned)
}

/// The step at the front of a path, and the rest: `.name`, `[0]` or `["any name"]`.
fn step(path: &str) -> Option<(String, &str)> {
    if let Some(quoted) = path.strip_prefix("[\"") {
        let mut name = String::new();
        let mut rest = quoted.chars();
        loop {
            match rest.next()? {
                '"' => return Some((name, rest.as_str().strip_prefix(']')?)),
                '\\' => name.push(rest.next()?),
                other => name.push(other),
            }
        }
    }

    let inner = path.strip_prefix(['.', '['])?;
    let is_part = |character: char| character.is_alphanumeric() || "_:@-".contains(character);
    let end = inner.find(|character| !is_part(character));
    let (name, rest) = inner.split_at(end.unwrap_or(inner.len()));
    let rest = if path.starts_with('[') {
        rest.strip_prefix(']')?
    } else {
        rest
    };
    (!name.is_empty()).then(|| (name.to_owned(), rest))
}

fn parse_path(path: &str) -> Result<Vec<String>, EvalError> {
    let invalid = || {
        EvalError::new(format!(
            "Invalid JSON path {}; an example is $.items[0][\"unit-price\"].",
            excerpt(path)
        ))
    };

    let mut steps = Vec::new();
    let mut rest = path.strip_prefix('$').ok_or_else(invalid)?;
    while !rest.is_empty() {
        let (name, after) = step(rest).ok_or_else(invalid)?;
        steps.push(name);
        rest = after;
    }

    Ok(steps)
}

fn extract(call: &mut Call) -> Result<Kernel, SqlError> {
    let path = Prepared::new(&call.arguments, 1, parse_path)?;
    Ok(kernel(move |args| {
        let root = parse(args.text(0))?;
        path.with(args, |steps| {
            let found = steps.iter().try_fold(&root, |json, step| child(json, step));
            Ok(found.map(unquoted).into())
        })
    }))
}

/// Applies `body` to the elements of the JSON array in the first argument; NULL for other JSON.
fn elements(args: &Args<'_>, body: fn(&[Json<'_>]) -> Outcome) -> Outcome {
    if let Json::Array(elements) = parse(args.text(0))? {
        body(&elements)
    } else {
        Ok(Value::Null)
    }
}

fn contains(args: &Args<'_>) -> Outcome {
    let Ok(Json::Array(elements)) = parse(args.text(0)) else {
        return Ok(false.into());
    };

    let is_equal = |element: &Json<'_>| match (element, args.get(1)) {
        (Json::String(text), Value::String(wanted)) => **text == **wanted,
        (Json::Number(digits), Value::Double(wanted)) => {
            digits.contains(['.', 'e', 'E']) && digits.parse() == Ok(*wanted)
        }
        (Json::Number(digits), Value::Decimal(wanted)) => {
            Decimal::parse(digits).as_ref() == Some(wanted)
        }
        (Json::Number(digits), wanted @ (Value::Int(_) | Value::BigInt(_))) => {
            *digits == wanted.to_string()
        }
        (Json::Boolean(flag), Value::Boolean(wanted)) => flag == wanted,
        (Json::Null, Value::Null) => true,
        _ => false,
    };
    Ok(elements.iter().any(is_equal).into())
}

fn concat(args: &Args<'_>) -> Outcome {
    check_size((0..args.len()).map(|index| args.text(index).len()).sum())?;
    let all = (0..args.len())
        .map(|index| parse(args.text(index)))
        .collect::<Result<Vec<_>, _>>()?;
    if let [only] = &all[..] {
        return Ok(only.to_string().into());
    }

    let are_objects = all.iter().all(|json| matches!(json, Json::Object(_)));
    let mut members = Vec::new();
    let mut elements = Vec::new();
    for json in all {
        match json {
            Json::Object(object) if are_objects => members.extend(object),
            Json::Array(array) => elements.extend(array),
            other => elements.push(other),
        }
    }

    let joined = if are_objects {
        Json::object(members)
    } else {
        Json::Array(elements)
    };
    Ok(joined.to_string().into())
}

fn keys(args: &Args<'_>) -> Outcome {
    let Json::Object(members) = parse(args.text(0))? else {
        return Ok(Value::Null);
    };
    bounded_array(members.iter().map(|(name, _)| Value::string(&**name)))
}

fn records(args: &Args<'_>) -> Outcome {
    let Json::Object(members) = parse(args.text(0))? else {
        return Ok(Value::Null);
    };
    Ok(Value::map(members.iter().map(|(name, value)| {
        (Value::string(&**name), unquoted(value).into())
    })))
}

fn to_json_string(call: &mut Call) -> Result<Kernel, SqlError> {
    let ty = call.ty(0).clone();
    Ok(kernel(move |args| Ok(to_json(args.get(0), &ty).into())))
}

fn items(args: &Args<'_>) -> Outcome {
    elements(args, |all| {
        bounded_array(all.iter().map(|element| element.to_string().into()))
    })
}
