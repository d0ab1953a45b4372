import { pause } from '../../peer/interruption.ts'
import type { Loads } from '../load-run.ts'
import { amqp, amqpMessage, fill, receive, SMALL, stomp, times } from './clients.ts'

const TTL_MS = 3000

export const STOMP_LOADS: Loads = {
  async 'stomp-unacked'(run) {
    const [client, queue] = [await amqp(run), 'unacked']
    await client.call('queue.declare', { queue, durable: true })
    const readers = await Promise.all(times(40 * run.scale, () => stomp(run)))
    const count = await fill(run, client, 1_000_000 * run.scale, amqpMessage({ routingKey: queue }))
    const headers = {
      id: 1,
      destination: `/queue/${queue}`,
      ack: 'client-individual',
      'prefetch-count': 30_000,
    }
    await run.once('consumers', () =>
      Promise.all(readers.map((reader) => reader.call('SUBSCRIBE', [headers]))),
    )
    await receive(run, readers, count)
  },

  async 'jms-transactions'(run) {
    const send = { destination: '/queue/undecided', transaction: 'open', persistent: 'true' }
    await run.grow(
      'messages in open transactions',
      { countMax: 5_000_000, batch: 10_000 },
      async (numbers) => {
        const client = await stomp(run)
        await client.call('BEGIN', [{ transaction: 'open' }])
        await client.call(
          'SEND',
          numbers.map(() => send),
          SMALL,
        )
      },
    )
  },

  async 'durable-subscriptions'(run) {
    await run.grow('subscriptions with a selector', { countMax: 100_000 }, async (numbers) => {
      const client = await stomp(run, { 'client-id': `shop-${numbers[0]}` })
      const all = numbers.map((id) => ({
        id,
        'activemq.subscriptionName': `s${id}`,
        selector: `region = 'r${id}'`,
      }))
      await client.call(
        'SUBSCRIBE',
        all.map((headers) => ({ ...headers, destination: '/topic/prices' })),
      )
      run.drop(client)
    })
    await run.once('a message for all', async () =>
      (await stomp(run)).call('SEND', [{ destination: '/topic/prices' }]),
    )
  },

  async 'expiring-subscriptions'(run) {
    const [owner, sender] = [await stomp(run, { 'client-id': 'shop' }), await stomp(run)]
    const destination = '/topic/prices'
    await owner.call(
      'SUBSCRIBE',
      times(200, (id) => ({ id, destination, 'activemq.subscriptionName': `s${id}` })),
    )
    await owner.call('DISCONNECT', [{}])
    const message = { destination, persistent: 'true', expires: Date.now() + TTL_MS }
    await run.once('500 messages for 200 subscriptions', () =>
      sender.call(
        'SEND',
        times(500, () => message),
        SMALL,
      ),
    )
    await pause(2 * TTL_MS)
  },

  async selectors(run) {
    const [sender, browser, destination] = [await stomp(run), await stomp(run), '/queue/searched']
    await run.grow('messages', { countMax: 10_000 }, (numbers) =>
      sender.call(
        'SEND',
        numbers.map((n) => ({ destination, level: -1 - n })),
        SMALL,
      ),
    )
    const selector = times(2000, (n) => `level=${n}`).join(' OR ')
    await run.once('a search with 2,000 terms', async () => {
      await browser.call('SUBSCRIBE', [{ id: 1, destination, browser: 'true', selector }])
      // the only message marks the end of the queue
      await browser.until(() => browser.deliveredCount > 0)
    })
  },
}
