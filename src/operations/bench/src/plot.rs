//! Draws the result of a run as an SVG file that needs nothing else: the rate over time, and the
//! latencies by percentile. Its texts are numbers and fixed words, so nothing needs escaping.

use std::time::Duration;

use crate::report::{Report, show_count, show_latency};

const WIDTH: f64 = 860.0;
const HEIGHT: f64 = 660.0;
const CHART_LEFT: f64 = 100.0;
const CHART_WIDTH: f64 = 720.0;
const CHART_HEIGHT: f64 = 210.0;
const RATE_TOP: f64 = 100.0;
const LATENCY_TOP: f64 = 400.0;
const COLOURS: [&str; 2] = ["#0072b2", "#d55e00"];

/// The axis of percentiles gives each further nine the same room.
const PERCENTILES: [&str; 5] = ["p0", "p90", "p99", "p99.9", "p99.99"];
const LATENCY_POINTS: u32 = 200;
/// About how many parts a linear axis has.
const AXIS_PARTS: f64 = 5.0;

/// The text of an SVG file that shows `report`.
pub fn plot(report: &Report) -> String {
    let elements = [
        format!(
            r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {HEIGHT}" font-family="sans-serif" font-size="13">"#
        ),
        format!(r#"<rect width="{WIDTH}" height="{HEIGHT}" fill="white"/>"#),
        text(CHART_LEFT, 30.0, r#"font-size="20""#, &report.headline()),
        text(CHART_LEFT, 52.0, "", &report.workload.to_string()),
        rate_chart(report),
        latency_chart(report),
        "</svg>\n".to_owned(),
    ];
    elements.join("\n")
}

fn rate_chart(report: &Report) -> String {
    let measured = &report.measured;
    let rates = measured.rates();
    let mut chart = Chart::new(RATE_TOP, "Acknowledged records a second");

    let highest = rates.iter().copied().fold(AXIS_PARTS, f64::max);
    let rate_step = round_step(highest);
    let parts = (highest / rate_step).ceil();
    for part in 0..=parts as u32 {
        let rate = f64::from(part) * rate_step;
        chart.mark_y(f64::from(part) / parts, &show_count(rate as u64));
    }

    let seconds = measured.seconds().max(0.001);
    let time_step = round_step(seconds);
    for part in 0..=(seconds / time_step) as u32 {
        let time = f64::from(part) * time_step;
        chart.mark_x(time / seconds, &format!("{} s", time as f32));
    }

    let mut points = Vec::new();
    for (step, rate) in rates.iter().enumerate() {
        let middle = (step as f64 + 0.5) * measured.step.as_secs_f64();
        points.push((middle / seconds, rate / (parts * rate_step)));
    }
    chart.curve(&points, COLOURS[0]);

    chart.elements.join("\n")
}

fn latency_chart(report: &Report) -> String {
    let latencies = report.latencies();
    let mut chart = Chart::new(LATENCY_TOP, "Latency by percentile");

    let nines = (PERCENTILES.len() - 1) as f64;
    for (index, name) in PERCENTILES.iter().enumerate() {
        chart.mark_x(index as f64 / nines, name);
    }

    // The axis of latencies is logarithmic, and reaches from one power of ten to another.
    let exponent = |latency: Duration| (latency.as_secs_f64() * 1e6).max(1.0).log10();
    let mut low = f64::INFINITY;
    let mut high = 0.0;
    for (_, histogram) in &latencies {
        low = exponent(histogram.quantile(0.0)).floor().min(low);
        high = (exponent(histogram.quantile(1.0)).floor() + 1.0).max(high);
    }
    for power in low as u32..=high as u32 {
        let label = show_latency(Duration::from_micros(10_u64.pow(power)));
        chart.mark_y((f64::from(power) - low) / (high - low), &label);
    }

    for (index, (name, histogram)) in latencies.iter().enumerate() {
        let mut points = Vec::new();
        for point in 0..=LATENCY_POINTS {
            let x = f64::from(point) / f64::from(LATENCY_POINTS);
            let latency = histogram.quantile(1.0 - 0.1_f64.powf(x * nines));
            points.push((x, (exponent(latency) - low) / (high - low)));
        }

        // The curves are often the same, so the one below is wider.
        let width = if index + 1 < latencies.len() { 6 } else { 2 };
        chart.line(&points, COLOURS[index], width);
        chart.legend(index, name, COLOURS[index]);
    }

    chart.elements.join("\n")
}

/// 1, 2 or 5 times a power of ten, so that `range` has at most [`AXIS_PARTS`] of them.
fn round_step(range: f64) -> f64 {
    let least = range / AXIS_PARTS;
    let power = 10_f64.powf(least.log10().floor());
    let factor = [1.0, 2.0, 5.0]
        .into_iter()
        .find(|factor| factor * power >= least);
    factor.unwrap_or(10.0) * power
}

/// A chart whose coordinates run from 0 to 1, rightwards and upwards.
struct Chart {
    top: f64,
    elements: Vec<String>,
}

impl Chart {
    fn new(top: f64, title: &str) -> Chart {
        let title = text(CHART_LEFT, top - 14.0, r#"font-weight="bold""#, title);
        Chart {
            top,
            elements: vec![title],
        }
    }

    fn place(&self, x: f64, y: f64) -> (f64, f64) {
        (
            CHART_LEFT + x * CHART_WIDTH,
            self.top + (1.0 - y) * CHART_HEIGHT,
        )
    }

    fn mark_x(&mut self, x: f64, label: &str) {
        self.line(&[(x, 0.0), (x, 1.0)], "#ddd", 1);
        let (left, down) = self.place(x, 0.0);
        self.elements
            .push(text(left, down + 20.0, r#"text-anchor="middle""#, label));
    }

    fn mark_y(&mut self, y: f64, label: &str) {
        self.line(&[(0.0, y), (1.0, y)], "#ddd", 1);
        let (left, down) = self.place(0.0, y);
        self.elements
            .push(text(left - 8.0, down + 4.0, r#"text-anchor="end""#, label));
    }

    fn legend(&mut self, index: usize, name: &str, colour: &str) {
        let (left, down) = self.place(0.68 + 0.22 * index as f64, 1.0);
        self.elements.push(text(
            left,
            down - 14.0,
            &format!(r#"fill="{colour}""#),
            name,
        ));
    }

    fn curve(&mut self, points: &[(f64, f64)], colour: &str) {
        self.line(points, colour, 2);
    }

    fn line(&mut self, points: &[(f64, f64)], colour: &str, width: u32) {
        let mut places = Vec::new();
        for (x, y) in points {
            let (left, down) = self.place(*x, *y);
            places.push(format!("{left:.1},{down:.1}"));
        }

        self.elements.push(format!(
            r#"<polyline fill="none" stroke="{colour}" stroke-width="{width}" points="{}"/>"#,
            places.join(" ")
        ));
    }
}

fn text(left: f64, down: f64, attributes: &str, content: &str) -> String {
    format!(r#"<text x="{left:.1}" y="{down:.1}" {attributes}>{content}</text>"#)
}
