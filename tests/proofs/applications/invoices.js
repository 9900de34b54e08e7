// invoices.js [BUG]: invoices.py with kafkajs.
const { Kafka, logLevel } = require('kafkajs')

const bug = process.argv[2]
const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(','), logLevel: logLevel.WARN })
const producer = kafka.producer()
const consumer = kafka.consumer({ groupId: 'invoices', maxWaitTimeInMs: 500 })

function fail(error) {
  console.error(error)
  process.exit(1)
}

async function invoice({ topic, partition, messages: orders }) {
  const offset = (BigInt(orders.at(-1).offset) + 1n).toString()
  const commit = () => consumer.commitOffsets([{ topic, partition, offset }])
  if (bug === 'commit-first') await commit()

  // One partition for each send: kafkajs retries only at brokers that have not answered yet.
  const messages = orders.map(({ key, value }) => ({ key, value, partition }))
  const delivery = producer.send({ topic: 'invoices', acks: bug === 'acks-1' ? 1 : -1, messages })
  await delivery.catch(bug === 'ignore-errors' ? console.error : fail)

  await commit()
}

async function main() {
  consumer.on(consumer.events.CRASH, ({ payload }) => fail(payload.error))
  await producer.connect()
  await consumer.connect()
  await consumer.subscribe({ topics: ['orders'], fromBeginning: true })
  await consumer.run({ autoCommit: false, eachBatch: ({ batch }) => invoice(batch).catch(fail) })
}

main().catch(fail)
