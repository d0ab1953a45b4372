import assert from 'node:assert/strict'
import { statfsSync } from 'node:fs'
import { join } from 'node:path'
import { type ChannelModel, type ConfirmChannel, connect } from 'amqplib'
import { type ClusterOptions, startCluster } from '../harness/cluster.ts'
import { eventually, until } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { smallFiles } from './fault-store.ts'
import type { Lab } from './lab.ts'
import { DISK_NEEDS, SmallDisk } from './small-disk.ts'
import type { Suite } from './suite.ts'

const MIB = 1024 * 1024
const DISK_BYTES = 96 * MIB
const BODY_BYTES = 64 * 1024

/** Every so many messages, one becomes a dead letter. */
const REJECTED_EVERY = 4

export const amqpFullDisk: Suite = {
  name: 'amqp-full-disk',
  about: 'an AMQP queue fills an ext4 and is drained, at one broker, with a slave, and in a Raft group',
  needs: DISK_NEEDS,
  async run(lab) {
    for (const shape of ['single', 'master-slave', 'raft'] as const)
      await lab.check(`${shape}: consumers drain a full disk, and publishers resume`, () =>
        fillAndDrain(lab, shape),
      )
  },
}

async function fillAndDrain(lab: Lab, shape: ClusterOptions['shape']): Promise<string> {
  const ports = await Promise.all([0, 1, 2].map(async () => (await freePorts()).spare))
  const cluster = await startCluster({
    ...{ shape, t: lab.cleanup },
    settings: { ...smallFiles, mappedFileSizeCommitLog: 2 * MIB },
    each: (index) => ({
      dir: join(SmallDisk.make(lab, DISK_BYTES).dir, 'store'),
      logPath: join(lab.dir, `amqp-full-disk-${shape}-${index}.log`),
      settings: { amqpListenPort: ports[index] ?? 0 },
    }),
  })
  const clients = new Clients(`amqp://127.0.0.1:${ports[0]}`)
  const isFreed = ({ dir }: { dir: string }): boolean =>
    statfsSync(dir).bavail > 0.75 * statfsSync(dir).blocks
  try {
    await clients.fill()
    const count = clients.confirmed.length
    assert.ok(count * BODY_BYTES > DISK_BYTES / 2, `only ${count} messages were confirmed`)
    await clients.drain()
    await until(() => cluster.brokers.every(isFreed))
    await cluster.settled()
    await clients.publishOne()
    return `${count} messages, ${clients.connectionCount} connections`
  } finally {
    await cluster.close()
  }
}

/** Each step connects again if it must: a Raft leader with a full disk can hand over. */
class Clients {
  readonly confirmed: number[] = []
  connectionCount = 0
  readonly #url: string
  readonly #acked = new Set<number>()
  #next = 0

  constructor(url: string) {
    this.#url = url
  }

  fill(): Promise<void> {
    return this.#connected(async (channel, connection) => {
      await channel.assertQueue('dead')
      await channel.assertQueue('work', { deadLetterExchange: '', deadLetterRoutingKey: 'dead' })
      const blocked = new Promise((resolve) => connection.once('blocked', () => resolve('blocked')))
      for (let result: unknown; result !== 'blocked'; )
        result = await Promise.race([blocked, this.#publish(channel, 4)])
    })
  }

  publishOne(): Promise<void> {
    return this.#connected((channel) => this.#publish(channel, 1))
  }

  drain(): Promise<void> {
    return this.#connected(async (channel) => {
      await channel.prefetch(1)
      for (const queue of ['work', 'dead'])
        await channel.consume(queue, (message) => {
          if (!message) return
          const number = message.content.readInt32BE(0)
          if (queue === 'work' && number % REJECTED_EVERY === 0) return channel.reject(message, false)
          channel.ack(message)
          this.#acked.add(number)
        })
      const hasAll = (): boolean => this.confirmed.every((number) => this.#acked.has(number))
      await until(async () => (await channel.checkQueue('work')).messageCount === 0 && hasAll())
    })
  }

  #publish(channel: ConfirmChannel, count: number): Promise<void> {
    for (let left = count; left > 0; left--) {
      const [number, body] = [this.#next++, Buffer.alloc(BODY_BYTES)]
      body.writeInt32BE(number)
      channel.sendToQueue('work', body, { persistent: true }, (error) => error ?? this.confirmed.push(number))
    }
    return channel.waitForConfirms()
  }

  #connected(step: (channel: ConfirmChannel, connection: ChannelModel) => Promise<void>): Promise<void> {
    return eventually(async () => {
      const connection = await connect(this.#url, { noDelay: true })
      this.connectionCount++
      const failed = new Promise<void>((_, reject) => connection.on('error', reject))
      await Promise.race([
        failed,
        connection.createConfirmChannel().then((channel) => step(channel, connection)),
      ])
    })
  }
}
