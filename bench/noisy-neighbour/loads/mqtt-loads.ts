import type { LoadRun, Loads } from '../load-run.ts'
import { amqp, mqtt, receive, SMALL, times } from './clients.ts'

const PERSISTENT = { isCleanStart: false, properties: { sessionExpiry: 86_400 } }

/** Each device comes with a new client id, subscribes, and leaves its session behind. */
function leaveSessions(run: LoadRun, countMax: number, filtersOf: (id: string) => string[]): Promise<number> {
  return run.grow('sessions', { countMax, batch: 100 }, (numbers) =>
    Promise.all(
      numbers.map(async (number) => {
        const device = await mqtt(run, { clientId: `device-${number}`, ...PERSISTENT })
        await device.subscribe(filtersOf(`device-${number}`))
        run.drop(device)
      }),
    ),
  )
}

export function retain(run: LoadRun, countMax: number): Promise<number> {
  const client = mqtt(run)
  return run.grow('retained messages', { countMax, batch: 2000 }, async (numbers) =>
    (await client).publish(numbers.map((n) => ({ topic: stateTopic(n), payload: '21.5', isRetained: true }))),
  )
}

function stateTopic(number: number): string {
  return `plant/line-${number % 100}/device-${number}/state`
}

export const MQTT_LOADS: Loads = {
  sessions: (run) => leaveSessions(run, 500_000, (id) => times(100, (n) => `fleet/${id}/command-${n}`)),

  async 'small-sessions'(run) {
    const count = await leaveSessions(run, 2_000_000, () => ['fleet/all'])
    await run.once(`a message for ${count} sessions`, async () =>
      (await mqtt(run)).publish([{ topic: 'fleet/all', payload: SMALL }]),
    )
  },

  async subscriptions(run) {
    await run.grow('subscriptions', { countMax: 5_000_000, batch: 10_000 }, async (numbers) => {
      const client = await mqtt(run, { clientId: `gateway-${numbers[0]}` })
      await client.subscribe(numbers.map((n) => `site/${n}/+/floor/+/temperature`))
    })
  },

  retained: (run) => retain(run, 2_000_000),

  async 'retained-readers'(run) {
    const count = await retain(run, 100_000 * run.scale)
    const [reader, cleaner] = [await mqtt(run), await mqtt(run)]
    await run.once('500 wildcard filters', () => reader.subscribe(times(500, (n) => `plant/+/+/alarm-${n}`)))
    await run.once('a filter for all', () => reader.subscribe(['plant/#']))
    await run.shrink('deletions', { countMax: count }, (numbers) =>
      cleaner.publish(numbers.map((n) => ({ topic: stateTopic(n), isRetained: true }))),
    )
  },

  async wills(run) {
    const payload = Buffer.alloc(60_000, 'w')
    await run.grow('wills', { countMax: 15_000, batch: 100 }, (numbers) =>
      Promise.all(numbers.map((n) => mqtt(run, { will: { topic: `gone/${n}`, payload, qos: 1 } }))),
    )
  },

  async 'mqtt-unacked'(run) {
    const publisher = await mqtt(run)
    const readers = await Promise.all(
      times(1000 * run.scale, (n) => mqtt(run, { clientId: `r${n}`, ...PERSISTENT })),
    )
    await run.once('subscribers', () => Promise.all(readers.map((reader) => reader.subscribe(['news']))))
    const count = await run.grow('messages', { countMax: 1000, batch: 20 }, (numbers) =>
      publisher.publish(numbers.map(() => ({ topic: 'news', payload: SMALL }))),
    )
    await receive(run, readers, count * readers.length)
  },

  async conversions(run) {
    const [reader, publisher, queue] = [await amqp(run), await mqtt(run), 'converted']
    await reader.call('queue.declare', { queue, durable: true })
    await reader.call('queue.bind', { queue, exchange: 'amq.topic', routingKey: 'converted' })
    await reader.call('basic.consume', { queue, noAck: true })
    const properties = { user: times(400_000, (n): [string, string] => [n.toString(36), '']) }
    const count = await run.grow('messages with 400,000 properties', { countMax: 5, batch: 1 }, () =>
      publisher.publish([{ topic: 'converted', payload: SMALL, properties }]),
    )
    await receive(run, [reader], count)
  },
}
