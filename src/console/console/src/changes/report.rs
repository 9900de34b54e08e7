//! What a change does, or would do.

use serde_json::{Value as Json, json};

const ROWS_MAX: usize = 1000;

pub struct Report {
    /// One sentence without secrets and without the content of records.
    pub summary: String,
    pub warnings: Vec<String>,
    /// The lines of a text that changes.
    pub difference: Vec<Json>,
    pinned: Json,
    rows: Vec<Json>,
    total: usize,
}

impl Report {
    pub fn new(summary: String) -> Report {
        Report {
            summary,
            warnings: Vec::new(),
            difference: Vec::new(),
            pinned: json!({}),
            rows: Vec::new(),
            total: 0,
        }
    }

    pub fn warn(&mut self, warning: impl Into<String>) {
        self.warnings.push(warning.into());
    }

    /// Notes what the preview has seen. The page adds it to the request that applies the change.
    pub fn pin(&mut self, field: &str, value: Json) {
        self.pinned[field] = value;
    }

    /// Adds a value that changes. `None` is no value.
    pub fn row(&mut self, name: &str, before: Option<String>, after: Option<String>) {
        self.total += 1;
        if self.rows.len() < ROWS_MAX {
            let row = json!({ "name": name, "before": before, "after": after });
            self.rows.push(row);
        }
    }

    pub fn json(self, is_applied: bool) -> Json {
        json!({
            "summary": self.summary,
            "rows": self.rows,
            "difference": self.difference,
            "pinned": self.pinned,
            "total": self.total,
            "warnings": self.warnings,
            "is_applied": is_applied,
        })
    }
}
