// The kafkajs client of ../test_sasl.py, which describes the commands.
const fs = require('fs')
const readline = require('readline')
const { Kafka, logLevel } = require('kafkajs')

// kafkajs leaves the token endpoint to the application
async function requestToken({ url, id, secret, scope }) {
  const headers = { Authorization: `Basic ${btoa(`${id}:${secret}`)}` }
  const response = await fetch(url, { method: 'POST', headers, body: new URLSearchParams({ grant_type: 'client_credentials', scope }) })
  return { value: (await response.json()).access_token }
}

function client(path) {
  const settings = JSON.parse(fs.readFileSync(path))
  if (settings.oauth) settings.sasl.oauthBearerProvider = () => requestToken(settings.oauth)
  const patience = { connectionTimeout: 30000, authenticationTimeout: 30000, reauthenticationThreshold: 2000 }
  return new Kafka({ ...settings, ...patience, logLevel: logLevel.NOTHING })
}

const numbers = (first, count) => Array.from({ length: count }, (_, index) => ({ value: `${first + index}` }))

async function connected(part, use) {
  try {
    await part.connect()
    return await use(part)
  } finally {
    await part.disconnect()
  }
}

const commands = {
  login: kafka => connected(kafka.admin({ retry: { retries: 0 } }), async admin => (await admin.describeCluster()).clusterId),

  async journey(kafka, name, count) {
    await connected(kafka.producer(), producer => producer.send({ topic: `${name}-in`, messages: numbers(0, +count) }))
    await connected(kafka.consumer({ groupId: name, maxWaitTimeInMs: 200 }), async consumer => {
      await consumer.subscribe({ topics: [`${name}-in`], fromBeginning: true })
      const messages = []
      await new Promise((done, fail) => {
        consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || fail(payload.error))
        consumer.run({ autoCommit: false, eachMessage: async ({ message: { value } }) => messages.push({ value }) === +count && done() })
      })
      await connected(kafka.producer({ transactionalId: name, idempotent: true, maxInFlightRequests: 1 }), async producer => {
        const aborted = await producer.transaction()
        await aborted.send({ topic: `${name}-out`, messages: [{ value: 'aborted' }] })
        await aborted.abort()
        const transaction = await producer.transaction()
        await transaction.send({ topic: `${name}-out`, messages })
        await transaction.sendOffsets({ consumerGroupId: name, topics: [{ topic: `${name}-in`, partitions: [{ partition: 0, offset: count }] }] })
        await transaction.commit()
      })
    })
    return ''
  },

  load: (kafka, name, seconds) =>
    connected(kafka.producer({ idempotent: true, maxInFlightRequests: 1 }), async producer => {
      let sent = 0
      for (const end = Date.now() + seconds * 1000; Date.now() < end; sent += 100) {
        await producer.send({ topic: `${name}-in`, messages: numbers(sent, 100) })
        await new Promise(done => setTimeout(done, 20))
      }
      return sent
    }),
}

async function main() {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [verb, path, ...words] = line.split('\t')
    const answer = await commands[verb](client(path), ...words).then(result => `ok ${result}`, error => `error ${error.message}`)
    console.log(answer.replaceAll('\n', ' '))
  }
  process.exit(0)
}

main()
