//! The keys of objects, from a template such as `{{topic}}/{{partition}}-{{start_offset}}`. Pure.

use milena_connect_api::{Config, Problem, SinkRecord};
use milena_text::date::DAY_MS;
use milena_text::date::iso::format_date;
use milena_zone::Zone;

use super::keys::{PREFIX, TEMPLATE, TYPE, compression};
use crate::keys::{invalid, is, zone};
use crate::names::{check_length, check_path, escape, without_empty_parts};
use crate::partitioner::timestamp_of;
use crate::time::PathFormat;

const DEFAULT: &str = "{{topic}}-{{partition}}-{{start_offset}}";
const AFTER_PREFIX: &str = "{{topic}}-{{partition}}-{{start_offset:padding=true}}";

/// These stand for the offset in a stem. No other part of a key has control characters.
const OFFSET: char = '\u{1}';
const PADDED_OFFSET: char = '\u{2}';

pub struct Template {
    parts: Vec<Part>,
    zone: Zone,
    uses_record_time: bool,
}

enum Part {
    Text(String),
    /// The topic after the transforms.
    Topic,
    /// The topic that was read.
    OriginTopic,
    Partition {
        width: usize,
    },
    /// [`OFFSET`] or [`PADDED_OFFSET`].
    Offset(char),
    Time(PathFormat),
    /// Always by the wall clock.
    UtcDate,
}

impl Template {
    pub fn read(config: &Config) -> Result<Template, Problem> {
        let of_format = if is(config, TYPE, "avro") {
            ".avro"
        } else {
            ""
        };
        let extension = format!("{of_format}{}", compression(config).extension());
        let (key, text) = match (config.get(PREFIX), config.get(TEMPLATE)) {
            (Some(prefix), _) => (PREFIX, format!("{prefix}{AFTER_PREFIX}{extension}")),
            (None, Some(template)) => (TEMPLATE, template.to_owned()),
            (None, None) => (TEMPLATE, format!("{DEFAULT}{extension}")),
        };
        let mut parts = parse(&text).map_err(|reason| invalid(config, key, reason))?;

        // Two topics that a transform routes to one would replace each other's objects.
        if config.list("topics").len() != 1
            && let Some(last) = parts.iter_mut().rfind(|part| matches!(part, Part::Topic))
        {
            *last = Part::OriginTopic;
        }

        let time_keys = if key == PREFIX {
            "timestamp"
        } else {
            "file.name.timestamp"
        };
        Ok(Template {
            parts,
            zone: zone(config, &format!("{time_keys}.timezone"))?,
            uses_record_time: is(config, &format!("{time_keys}.source"), "event"),
        })
    }

    /// Whether keys depend on when records are read.
    pub fn uses_wall_clock(&self) -> bool {
        self.parts.iter().any(|part| match part {
            Part::Time(_) => !self.uses_record_time,
            Part::UtcDate => true,
            _ => false,
        })
    }

    /// The key of the object of `record`, with a mark for its first offset.
    pub fn stem(&self, record: &SinkRecord, now: i64) -> milena_connect_api::Result<String> {
        let mut stem = String::new();
        for part in &self.parts {
            match part {
                Part::Text(text) => stem += text,
                Part::Topic => stem += &escape(&record.record.topic),
                Part::OriginTopic => stem += &record.origin.topic,
                Part::Partition { width } => {
                    stem += &format!("{:0width$}", record.origin.partition)
                }
                Part::Offset(mark) => stem.push(*mark),
                Part::Time(format) => {
                    let time = if self.uses_record_time {
                        timestamp_of(record)?
                    } else {
                        now
                    };
                    stem += &format.format(self.zone.local(time));
                }
                Part::UtcDate => stem += &format_date(now.div_euclid(DAY_MS)),
            }
        }

        let stem = without_empty_parts(stem);
        check_length(&Template::key(&stem, i64::MAX))?;
        Ok(stem)
    }

    /// The key of the object whose first record has `offset`.
    pub fn key(stem: &str, offset: i64) -> String {
        stem.replace(OFFSET, &offset.to_string())
            .replace(PADDED_OFFSET, &format!("{offset:020}"))
    }
}

fn parse(template: &str) -> Result<Vec<Part>, String> {
    check_path(template)?;

    let mut parts = Vec::new();
    let mut rest = template;
    while let Some((text, opened)) = rest.split_once("{{") {
        let (name, after) = opened.split_once("}}").ok_or("A variable has no end")?;
        if !text.is_empty() {
            parts.push(Part::Text(text.to_owned()));
        }
        parts.push(variable(name.trim())?);
        rest = after;
    }
    parts.push(Part::Text(rest.to_owned()));

    check_unique(&parts)?;
    Ok(parts)
}

fn variable(name: &str) -> Result<Part, String> {
    if let Some(unit @ ("yyyy" | "YYYY" | "MM" | "dd" | "HH")) =
        name.strip_prefix("timestamp:unit=")
    {
        return PathFormat::new(unit).map(Part::Time);
    }

    Ok(match name {
        "topic" => Part::Topic,
        "partition" | "partition:padding=false" => Part::Partition { width: 0 },
        "partition:padding=true" => Part::Partition { width: 10 },
        "start_offset" | "start_offset:padding=false" => Part::Offset(OFFSET),
        "start_offset:padding=true" => Part::Offset(PADDED_OFFSET),
        "utc_date" => Part::UtcDate,
        _ => return Err(format!("The variable {name} is not supported")),
    })
}

/// Refuses a template that gives two objects the same key.
fn check_unique(parts: &[Part]) -> Result<(), &'static str> {
    let has_topic = parts.iter().any(|part| matches!(part, Part::Topic));
    let has_partition = parts
        .iter()
        .any(|part| matches!(part, Part::Partition { .. }));
    let has_offset = parts.iter().any(|part| matches!(part, Part::Offset(_)));
    if !(has_topic && has_partition && has_offset) {
        return Err("It needs the variables topic, partition and start_offset");
    }

    // Partition 1 with offset 10 would look like partition 11 with offset 0.
    let is_unpadded =
        |part: &Part| matches!(part, Part::Partition { width: 0 } | Part::Offset(OFFSET));
    if parts.windows(2).any(|pair| pair.iter().all(is_unpadded)) {
        return Err("It needs text between partition and start_offset");
    }
    Ok(())
}
