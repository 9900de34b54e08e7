//! The form of each published table, and what a change of it means for the table's topic.

use std::collections::BTreeMap;

use milena_connect_api::Result;

use super::catalog::number;
use super::settings::Settings;
use super::survey::Survey;
use crate::connection::Connection;

/// What the records of a table look like.
pub struct Form {
    pub id: String,
    /// By oid, whether each was attached.
    partitions: BTreeMap<u32, bool>,
    /// By their numbers, which a migration keeps.
    columns: BTreeMap<u32, Column>,
}

struct Column {
    name: String,
    data_type: String,
    is_key: bool,
    /// Whether adding the column gives the existing rows a value.
    is_filled: bool,
}

impl Form {
    pub fn key(&self) -> Vec<(&str, &str)> {
        let key = self.columns.values().filter(|column| column.is_key);
        key.map(|column| (column.name.as_str(), column.data_type.as_str()))
            .collect()
    }

    /// Whether a partition has left since `earlier`. Its rows get no events.
    pub fn lacks_partition_of(&self, earlier: &Form) -> bool {
        let mut partitions = earlier.partitions.keys();
        partitions.any(|oid| !self.partitions.contains_key(oid))
    }

    /// What has changed since `earlier` without events: columns, or the rows of a partition.
    pub fn altered_since(&self, earlier: &Form) -> Vec<&str> {
        let had_name = |name: &str| earlier.columns.values().any(|old| old.name == name);

        let mut altered = Vec::new();
        for (number, column) in &self.columns {
            let is_altered = match earlier.columns.get(number) {
                Some(old) => old.name != column.name || old.data_type != column.data_type,
                None => column.is_filled || had_name(&column.name),
            };
            if is_altered {
                altered.push(column.name.as_str());
            }
        }

        let mut partitions = self.partitions.iter();
        if partitions
            .any(|(oid, was_attached)| *was_attached && !earlier.partitions.contains_key(oid))
        {
            altered.push("the rows of an attached partition");
        }
        altered
    }
}

/// The forms of the tables whose changes are sent.
pub async fn forms(
    connection: &mut Connection,
    survey: &Survey,
    settings: &Settings,
) -> Result<BTreeMap<u32, Form>> {
    let mut forms = BTreeMap::new();
    for (oid, table) in survey.senders() {
        if table.is_published && (!settings.slot.follows_tables || survey.is_wanted(table)) {
            let partitions = table.partitions.iter();
            let form = Form {
                id: table.id.clone(),
                partitions: partitions
                    .map(|oid| (*oid, survey.tables[oid].was_attached))
                    .collect(),
                columns: BTreeMap::new(),
            };
            forms.insert(oid, form);
        }
    }

    // The default of an added column may have been dropped again. The length of a varchar changes
    // no value.
    let had_default = if connection.version >= 11 {
        "atthasmissing"
    } else {
        "attnotnull"
    };
    let sql = format!(
        "SELECT attrelid, attnum, attname, \
           concat(atttypid, ' ', CASE WHEN atttypid <> 'varchar'::regtype THEN atttypmod END), \
           attnum = ANY (indkey), atthasdef OR attidentity <> '' OR {had_default} \
         FROM pg_attribute LEFT JOIN pg_index ON indrelid = attrelid AND indisprimary \
         WHERE attrelid = ANY ({}) AND attnum > 0 AND NOT attisdropped",
        oid_array(forms.keys())
    );
    for [oid, attnum, name, data_type, is_key, is_filled] in connection.rows(&sql).await? {
        let column = Column {
            name,
            data_type,
            is_key: is_key == "t",
            is_filled: is_filled == "t",
        };
        if let Some(form) = forms.get_mut(&number::<u32>(&oid)?) {
            form.columns.insert(number(&attnum)?, column);
        }
    }

    // These were dropped after the survey, or have nothing to copy.
    forms.retain(|_, form| !form.columns.is_empty());
    Ok(forms)
}

/// A number that differs if any of the `forms` does.
pub fn digest(forms: &BTreeMap<u32, Form>) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    for (oid, form) in forms {
        hasher.update(format!("{oid} {}\n", form.id).as_bytes());
        for (number, column) in &form.columns {
            let Column {
                name,
                data_type,
                is_key,
                ..
            } = column;
            hasher.update(format!("{number} {name} {data_type} {is_key}\n").as_bytes());
        }
        for partition in form.partitions.keys() {
            hasher.update(&partition.to_be_bytes());
        }
    }
    hasher.finalize()
}

pub fn oid_array<'a>(oids: impl Iterator<Item = &'a u32>) -> String {
    let oids: Vec<String> = oids.map(u32::to_string).collect();
    format!("'{{{}}}'::oid[]", oids.join(","))
}
