// The client process of bench/checksums.ts. It responds to each order with the number of messages received.
import { messageOf } from '#ternmq/base/errors.ts'
import { connect } from '#ternmq/client/connect.ts'

const IN_FLIGHT = 64

export interface Order {
  /** `live` sends and consumes. `backlog` consumes what `live` has sent to the topic. */
  readonly load: 'live' | 'backlog'
  readonly namesrv: string
  readonly topic: string
  readonly count: number
  readonly bytes: number
}

process.on('message', (order: Order) => {
  void run(order)
    .catch(messageOf)
    .then((result) => process.send?.(result))
})

async function run({ bytes, count, load, namesrv, topic }: Order): Promise<number> {
  const client = await connect({ namesrv })
  const producer = client.producer()
  const message = { topic, tag: 'paid', body: Buffer.alloc(bytes, 'b') }
  let [sent, received] = [load === 'live' ? 1 : count, 0]
  // the first message creates the topic
  if (load === 'live') await producer.send(message)
  const send = async (): Promise<void> => {
    while (sent++ < count) await producer.send(message)
  }
  const consumed = new Promise<void>((resolve, reject) => {
    const consumer = client.consumer({ group: `${load}-${topic}`, topic, from: 'earliest', filter: 'paid' })
    const take = (): void => {
      if (++received === count) resolve()
    }
    consumer.run(take).catch(reject)
  })
  await Promise.all([consumed, ...Array.from({ length: IN_FLIGHT }, send)])
  await client.close()
  return received
}
