// A member of a consumer group with kafkajs: member.js NAME BOOTSTRAP TOPIC GROUP. ../history.py describes what it prints.
const fs = require('fs')
const { Kafka, logLevel } = require('kafkajs')

const [name, bootstrap, topic, groupId] = process.argv.slice(2)
const say = line => fs.writeSync(1, `${name} ${line}\n`)

async function main() {
  // the usual logger prints to standard output
  const logCreator = () => ({ log }) => console.error(name, log.message, JSON.stringify(log))
  const kafka = new Kafka({ clientId: name, brokers: bootstrap.split(','), logLevel: logLevel.WARN, logCreator })
  const consumer = kafka.consumer({ groupId, sessionTimeout: 6000, heartbeatInterval: 1000, maxWaitTimeInMs: 200 })
  await consumer.connect()
  await consumer.subscribe({ topics: [topic], fromBeginning: true })
  process.once('SIGTERM', async () => {
    await consumer.disconnect()
    say('left')
    process.exit(0)
  })
  await consumer.run({
    autoCommit: false,
    eachBatchAutoResolve: false,
    eachBatch: async ({ batch, resolveOffset, commitOffsetsIfNecessary, heartbeat, isRunning, isStale }) => {
      const { partition } = batch
      for (const { offset, value } of batch.messages) {
        if (!isRunning() || isStale()) return
        say(`record ${partition} ${offset} ${value}`)
        await new Promise(done => setTimeout(done, 5))
        const next = (BigInt(offset) + 1n).toString()
        // consumer.commitOffsets does nothing, without an error, while the consumer is stopping
        await commitOffsetsIfNecessary({ topics: [{ topic, partitions: [{ partition, offset: next }] }] })
        say(`committed ${partition} ${next}`)
        resolveOffset(offset)
        await heartbeat()
      }
    },
  })
}

main().catch(error => {
  console.error(error)
  process.exit(1)
})
