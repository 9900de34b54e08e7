// batches.js [auto-resolve]: stores each order as a line in a file, and leaves its batch at SIGTERM.
// With `auto-resolve`, which is the default of kafkajs, it commits the rest of that batch.

const fs = require('node:fs')
const { setTimeout: sleep } = require('node:timers/promises')
const { Kafka } = require('kafkajs')

const WORK_MS = 20

const rows = fs.openSync(`${process.env.MILENA_ROUND_DIR}/rows`, 'a')
const kafka = new Kafka({ brokers: process.env.KAFKA_BOOTSTRAP_SERVERS.split(',') })
const consumer = kafka.consumer({ groupId: 'batches' })

async function eachBatch({ batch, isRunning, resolveOffset }) {
  for (const message of batch.messages) {
    if (!isRunning()) {
      return
    }
    await sleep(WORK_MS)
    fs.writeSync(rows, `${message.value}\n`)
    resolveOffset(message.offset)
  }
}

async function main() {
  process.on('SIGTERM', async () => {
    await consumer.disconnect()
    process.exit(0)
  })

  await consumer.connect()
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({ eachBatch, eachBatchAutoResolve: process.argv[2] === 'auto-resolve' })
}

main()
