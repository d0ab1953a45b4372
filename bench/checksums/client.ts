// The client process of bench/checksums.ts. It responds to an order when it has received all messages.
import { connect } from '#ternmq/client/connect.ts'
import type { Client } from '#ternmq/client/index.ts'

const IN_FLIGHT = 64

/** Messages for one broker before the other has its turn. The speed of a shared machine changes within seconds. */
const TURN_COUNT = 1000

export interface Order {
  /** `live` sends and consumes. `backlog` consumes what `live` has sent to the topic. */
  readonly load: 'live' | 'backlog'
  readonly namesrvs: readonly string[]
  readonly topic: string
  readonly count: number
  readonly bytes: number
}

process.on('message', (order: Order) => void run(order).then(() => process.send?.('done')))
process.on('disconnect', () => process.exit())

async function run(order: Order): Promise<void> {
  const { bytes, count, load, namesrvs, topic } = order
  const clients = await Promise.all(namesrvs.map((namesrv) => connect({ namesrv })))
  const producers = load === 'live' ? clients.map((client) => client.producer()) : []
  const message = { topic, tag: 'paid', body: Buffer.alloc(bytes, 'b') }
  // the first message creates the topic
  for (const producer of producers) await producer.send(message)
  const consumed = clients.map((client) => consume(client, order))
  for (let sent = 1; sent < count; sent += TURN_COUNT)
    for (const producer of producers) {
      let left = Math.min(TURN_COUNT, count - sent)
      const send = async (): Promise<void> => {
        while (left-- > 0) await producer.send(message)
      }
      await Promise.all(Array.from({ length: IN_FLIGHT }, send))
    }
  await Promise.all(consumed)
  for (const client of clients) await client.close()
}

function consume(client: Client, { count, load, topic }: Order): Promise<void> {
  let received = 0
  return new Promise((resolve, reject) => {
    const consumer = client.consumer({ group: `${load}-${topic}`, topic, from: 'earliest', filter: 'paid' })
    const take = (): void => {
      if (++received === count) resolve()
    }
    consumer.run(take).catch(reject)
  })
}
