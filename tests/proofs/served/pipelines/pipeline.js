// Copies records in transactions with kafkajs. ../test_scenarios.py describes its arguments.
const { Kafka, logLevel } = require('kafkajs')

const [bootstrap, timeout] = process.argv.slice(2)

function fail(error) {
  console.error(error)
  process.exit(1)
}

async function main() {
  const kafka = new Kafka({ clientId: 'pipeline', brokers: bootstrap.split(','), logLevel: logLevel.WARN })
  const producer = kafka.producer({ transactionalId: 'pipeline', transactionTimeout: +timeout, maxInFlightRequests: 1, idempotent: true })
  const consumer = kafka.consumer({ groupId: 'pipeline', sessionTimeout: 6000, heartbeatInterval: 1000, maxWaitTimeInMs: 200 })
  consumer.on(consumer.events.CRASH, ({ payload }) => fail(payload.error))

  // kafkajs does not ask for stable offsets, so the predecessor's transaction must have ended before the consumer starts.
  await producer.connect()
  await (await producer.transaction()).abort()
  await consumer.connect()
  await consumer.subscribe({ topics: ['in'], fromBeginning: true })

  async function copy({ topic, partition, messages }) {
    const offset = (BigInt(messages.at(-1).offset) + 1n).toString()
    const transaction = await producer.transaction()
    // One partition for each send: kafkajs retries only at brokers that have not answered yet, and so
    // loses the records of a partition whose leadership has moved to one that has.
    await transaction.send({ topic: 'out', messages: messages.map(({ value }) => ({ value, partition })) })
    await transaction.sendOffsets({ consumerGroupId: 'pipeline', topics: [{ topic, partitions: [{ partition, offset }] }] })
    await transaction.commit()
  }
  await consumer.run({ autoCommit: false, eachBatch: ({ batch }) => copy(batch).catch(fail) })
}

main().catch(fail)
