// rest_writer.js URL TOPIC [CONTENT_TYPE]: writes numbers with Confluent's client until it is killed.
// It prints a line for each record: `written VALUE PARTITION OFFSET`, or `failed VALUE`.

const KafkaRest = require("kafka-rest");

const WRITERS = 4;
const RECORDS_PER_REQUEST = 10;
const PAUSE_MS = 20;

const [url, name, contentType] = process.argv.slice(2);
const headers = contentType && { "Content-Type": contentType };
const topic = new KafkaRest({ url, headers }).topic(name);
let next = 0;

function write() {
  const values = Array.from({ length: RECORDS_PER_REQUEST }, () => String(next++));
  const records = values.map((value) => ({ key: `key-${value}`, value }));

  topic.produce(records, (error, answer) => {
    values.forEach((value, index) => {
      const result = error ? undefined : answer.offsets?.[index];
      const isWritten = result?.error_code === null;
      console.log(isWritten ? `written ${value} ${result.partition} ${result.offset}` : `failed ${value}`);
    });
    setTimeout(write, PAUSE_MS);
  });
}

for (let writer = 0; writer < WRITERS; writer++) write();
