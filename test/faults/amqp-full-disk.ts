import assert from 'node:assert/strict'
import { appendFileSync, rmSync, statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type ChannelModel, type ConfirmChannel, connect } from 'amqplib'
import { Operator } from '../e2e/operator.ts'
import { type Cluster, type ClusterOptions, startCluster } from '../harness/cluster.ts'
import { eventually, until } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { smallFiles } from './fault-store.ts'
import type { Lab } from './lab.ts'
import { DISK_NEEDS, SmallDisk } from './small-disk.ts'
import type { Suite } from './suite.ts'

const MIB = 1024 * 1024
const DISK_BYTES = 96 * MIB
const BODY_BYTES = 64 * 1024

const LETTER_COUNT = 400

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
    for (const shape of ['single', 'raft'] as const)
      await lab.check(`${shape}: moves and redrives stop at a full disk, and lose nothing`, () =>
        moveUntilFull(lab, shape),
      )
  },
}

async function startOnSmallDisks(
  lab: Lab,
  shape: ClusterOptions['shape'],
  name: string,
): Promise<[Cluster, Clients]> {
  const ports = await Promise.all([0, 1, 2].map(async () => (await freePorts()).spare))
  const cluster = await startCluster({
    ...{ shape, t: lab.cleanup },
    settings: { ...smallFiles, mappedFileSizeCommitLog: 2 * MIB },
    each: (index) => ({
      dir: join(SmallDisk.make(lab, DISK_BYTES).dir, 'store'),
      logPath: join(lab.dir, `${name}-${shape}-${index}.log`),
      settings: { amqpListenPort: ports[index] ?? 0 },
    }),
  })
  return [cluster, new Clients(`amqp://127.0.0.1:${ports[0]}`)]
}

/** The copies of a move fill the disk. Another file then takes its last block, and finally makes room. */
async function moveUntilFull(lab: Lab, shape: ClusterOptions['shape']): Promise<string> {
  const [cluster, clients] = await startOnSmallDisks(lab, shape, 'moves-full-disk')
  const cli = new Operator(cluster)
  const fillers = cluster.brokers.map(({ dir }) => join(dir, '..', 'filler'))
  const commands = [
    'queue move dead --to-queue work --yes',
    'dlq redrive Queue:dead',
    'queue move dead --topic orders --yes',
  ]
  const allStop = async (): Promise<void> => {
    for (const command of commands) await eventually(() => cli.fails(command, /disk/))
  }
  try {
    await cli.does('queue create dead', 'queue create work', 'topic create orders --queues 1')
    await clients.publishLetters(LETTER_COUNT)
    for (const [index, filler] of fillers.entries()) {
      const { bavail, blocks, bsize } = statfsSync(cluster.broker(index).dir)
      writeFileSync(filler, Buffer.alloc(Math.floor((bavail - 0.15 * blocks) * bsize)))
    }
    await allStop()
    const [moved] = await cli.sees('queue show work', 'ready')
    assert.ok(Number(moved) > 0 && Number(moved) < LETTER_COUNT, `${moved} were moved`)
    assert.deepEqual(await cli.sees('dlq delete Queue:dead --max 1 --yes', 'messages'), ['1'])
    for (const filler of fillers)
      assert.throws(() => appendFileSync(filler, Buffer.alloc(DISK_BYTES)), /ENOSPC/)
    await allStop()
    await Promise.all(cluster.brokers.map((broker) => broker.kill()))
    for (const filler of fillers) rmSync(filler)
    await Promise.all(cluster.brokers.map((broker) => broker.start()))
    await cluster.settled()
    await eventually(() => cli.does('dlq redrive Queue:dead'))
    assert.deepEqual(await cli.sees('message list orders'), [])
    assert.deepEqual(await clients.numbersIn('dead'), [])
    assert.deepEqual(await clients.numbersIn('work'), clients.confirmed.toSpliced(Number(moved), 1))
    return `${moved} of ${LETTER_COUNT} messages were moved before the disk was full`
  } finally {
    await cluster.close()
  }
}

async function fillAndDrain(lab: Lab, shape: ClusterOptions['shape']): Promise<string> {
  const [cluster, clients] = await startOnSmallDisks(lab, shape, 'amqp-full-disk')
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

  /** Fills the queue `dead` with dead letters of `work`. */
  publishLetters(count: number): Promise<void> {
    const headers = {
      'x-death': [{ queue: 'work', reason: 'rejected', exchange: '', 'routing-keys': ['work'] }],
    }
    return this.#connected((channel) => this.#publish(channel, count, 'dead', headers))
  }

  async numbersIn(queue: string): Promise<number[]> {
    const numbers: number[] = []
    await this.#connected(async (channel) => {
      for (let got = await channel.get(queue); got; got = await channel.get(queue))
        numbers.push(got.content.readInt32BE(0))
    })
    return numbers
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

  #publish(channel: ConfirmChannel, count: number, queue = 'work', headers = {}): Promise<void> {
    for (let left = count; left > 0; left--) {
      const [number, body] = [this.#next++, Buffer.alloc(BODY_BYTES)]
      body.writeInt32BE(number)
      channel.sendToQueue(
        queue,
        body,
        { persistent: true, headers },
        (error) => error ?? this.confirmed.push(number),
      )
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
