import { methodFrame } from '#ternmq/modules/amqp/amqp091/codec/methods.ts'
import { pause } from '../../peer/interruption.ts'
import type { LoadRun, Loads } from '../load-run.ts'
import { amqp, mqtt, receive, SMALL, stomp } from './clients.ts'

function sized(run: LoadRun, count: number): { countMax: number } {
  return { countMax: count * run.scale }
}

/** One request or disconnect that affects thousands of consumers, queues or clients. */
export const FAN_LOADS: Loads = {
  async 'large-session'(run) {
    const client = await mqtt(run)
    await run.grow('subscriptions of one session', { countMax: 100_000 }, (numbers) =>
      client.subscribe(numbers.map((n) => `site/${n}/+/temperature`)),
    )
  },

  async 'many-clients'(run) {
    const readers: Awaited<ReturnType<typeof mqtt>>[] = []
    const count = await run.grow('clients', { ...sized(run, 2500), batch: 100 }, (numbers) =>
      Promise.all(
        numbers.map(async () => {
          const reader = await mqtt(run)
          await reader.subscribe(['news'])
          readers.push(reader)
        }),
      ),
    )
    await run.once('a message for all', async () =>
      (await mqtt(run)).publish([{ topic: 'news', payload: SMALL }]),
    )
    await receive(run, readers, count)
  },

  async 'consumed-queue'(run) {
    const [queue, client, cleaner] = ['work', await amqp(run), await amqp(run)]
    await client.call('queue.declare', { queue, durable: true })
    const frame = methodFrame(1, 'basic.consume', { queue })
    await run.grow('consumers', sized(run, 20_000), (numbers) => client.ask(numbers.map(() => frame)))
    await run.shrink('deleted queue', { countMax: 1 }, () => cleaner.call('queue.delete', { queue }))
  },

  async 'stomp-subscribers'(run) {
    const client = await stomp(run)
    await run.grow('subscriptions of one connection', sized(run, 10_000), (numbers) =>
      client.call(
        'SUBSCRIBE',
        numbers.map((id) => ({ id, destination: `/topic/prices.${id}` })),
      ),
    )
  },

  async 'wildcard-consumer'(run) {
    const [owner, reader] = [await amqp(run), await stomp(run)]
    await run.grow('queues', sized(run, 20_000), (numbers) =>
      owner.ask(
        numbers.map((n) =>
          methodFrame(1, 'queue.declare', {
            queue: `jobs.${n}`,
            durable: true,
            nowait: n !== numbers.at(-1),
          }),
        ),
        1,
      ),
    )
    await run.once('a consumer of all', () =>
      reader.call('SUBSCRIBE', [{ id: 1, destination: '/queue/jobs.>' }]),
    )
    // it finds its queues in the background
    await pause(1000)
  },
}
