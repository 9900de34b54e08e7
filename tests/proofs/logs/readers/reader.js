// Reads a topic with kafkajs. See ../libraries.py.
const { Kafka } = require("kafkajs");

const [brokers, topic, count] = process.argv.slice(2);
let remaining = Number(count);

const field = (bytes) => bytes?.toString("hex") ?? "-";

async function print({ message }) {
  // An exit would drop the lines that still wait for the pipe.
  const line = `${message.offset} ${field(message.key)} ${field(message.value)}\n`;
  await new Promise((written) => process.stdout.write(line, written));

  remaining -= 1;
  if (remaining === 0) {
    process.exit(0);
  }
}

async function main() {
  const kafka = new Kafka({ brokers: brokers.split(","), logCreator: () => console.error });
  const consumer = kafka.consumer({ groupId: topic, readUncommitted: false });

  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: print });
}

main();
