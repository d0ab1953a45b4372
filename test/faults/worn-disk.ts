import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { RealDisk } from '#ternmq/base/host/real/real-disk.ts'
import { LossTolerantDisk } from '#ternmq/base/host/worn/loss-tolerant-disk.ts'
import type { File } from '#ternmq/base/host.ts'
import type { ReceivedMessage } from '#ternmq/client/index.ts'
import type { BrokerProcess } from '../harness/broker-process.ts'
import { MAIN } from '../harness/server-process.ts'
import { smallFiles } from './fault-store.ts'
import { type Acked, History } from './history.ts'
import type { Lab } from './lab.ts'
import type { Suite } from './suite.ts'
import { WornBtrfs } from './worn-btrfs.ts'

const TOPIC = 'worn'
const COUNT = 2000
const SENDS_AT_ONCE = 50
const PAGE_BYTES = 4096

/** Maximum size of a record without its body. */
const HEAD_BYTES_MAX = 600

/** How long consumers may take to receive all messages. */
const WAIT_MS_MAX = 60_000

/** How long the device cannot be read. */
const AWAY_MS = 4000

const ignore = (): void => undefined

/**
 * Makes pages of a device unreadable, some forever or all for a moment, and checks which messages
 * are still delivered.
 */
export const wornDisk: Suite = {
  name: 'worn-disk',
  about: 'btrfs on a device with unreadable pages: only the messages in these pages are lost',
  needs: [
    ...(['root', 'permission to mount', 'loop devices', 'btrfs support of the kernel'] as const),
    ...(['mkfs.btrfs', 'mount', 'umount', 'dd'] as const),
  ],
  async run(lab) {
    const store = new WornStore(lab)
    await lab.check('a running broker delivers all other messages', () => store.isRunning())
    await lab.check('a broker that was killed delivers all other messages', () => store.isKilled())
    await lab.check('a file takes a write right behind a lost page', () =>
      changeBehindLoss(new WornBtrfs(lab), async (file, content) => {
        const more = randomBytes(500)
        await file.write([more], content.length)
        return Buffer.concat([content, more])
      }),
    )
    await lab.check('a file can be cut right behind a lost page', () =>
      changeBehindLoss(new WornBtrfs(lab), async (file, content) => {
        file.truncateSync(content.length - 50)
        return content.subarray(0, -50)
      }),
    )
    await lab.check('no message is lost if the device fails for a moment', () => store.isAway())
    await lab.check('store check finds the damage, and store rebuild keeps all other messages', () =>
      store.isRebuilt(),
    )
  },
}

/**
 * After long reads, the kernel holds the lost page and the next as one unit, which it must read before a change.
 * @param change returns what the file must then begin with
 */
async function changeBehindLoss(
  disk: WornBtrfs,
  change: (file: File, content: Buffer) => Promise<Buffer>,
): Promise<string> {
  const path = join(disk.dir, 'file')
  const lostAt = 274 * PAGE_BYTES
  const content = randomBytes(lostAt + PAGE_BYTES + 100)
  const reported: object[] = []
  const log = { debug: ignore, info: ignore, warn: ignore, error: (fields: object) => reported.push(fields) }
  const file = new LossTolerantDisk(new RealDisk(), log).openSync(path, 'create')
  try {
    file.truncateSync(4 * 1024 * 1024)
    file.writeSync([content], 0)
    disk.lose([path], (position) => position === lostAt)
    const part = Buffer.alloc(16 * PAGE_BYTES)
    for (let at = 0; at < content.length; at += part.length) await file.read(part, at)
    const expected = await change(file, content.fill(0, lostAt, lostAt + PAGE_BYTES))
    const found = Buffer.alloc(expected.length)
    await file.read(found, 0)
    assert(found.equals(expected), 'the file has other bytes')
  } finally {
    file.closeSync()
  }
  assert.deepEqual(reported, [{ path, position: lostAt, bytes: PAGE_BYTES }])
  return 'only that page was reported'
}

/** A store on such a disk, with the messages that it must have. */
class WornStore {
  readonly #lab: Lab
  readonly #disk: WornBtrfs
  readonly #dir: string
  readonly #history = new History('worn')
  /** Log offsets of the lost pages. */
  readonly #lostAt: number[] = []
  #groupCount = 0

  constructor(lab: Lab) {
    this.#lab = lab
    this.#disk = new WornBtrfs(lab)
    this.#dir = join(this.#disk.dir, 'store')
  }

  async isRunning(): Promise<string> {
    const first = await this.#start()
    await this.#send(first)
    await first.stop()
    // after a restart the broker has nothing in memory
    const broker = await this.#start()
    this.#loseAt(COUNT / 2)
    this.#disk.lose(this.#filesIn('consumequeue', TOPIC, '0'), (position) => position === PAGE_BYTES)
    const figures = await this.#consume(broker)
    await broker.stop()
    return figures
  }

  async isKilled(): Promise<string> {
    const broker = await this.#start()
    await this.#send(broker)
    await pause(1000)
    await broker.kill()
    this.#loseAt(2 * COUNT - COUNT / 10)
    const next = await this.#start()
    const figures = await this.#consume(next)
    await next.stop()
    return figures
  }

  async isAway(): Promise<string> {
    const broker = await this.#start()
    const restore = this.#disk.lose([
      ...this.#filesIn('commitlog'),
      ...readdirSync(join(this.#dir, 'consumequeue', TOPIC)).flatMap((queueId) =>
        this.#filesIn('consumequeue', TOPIC, queueId),
      ),
    ])
    const consumed = this.#consume(broker)
    await pause(AWAY_MS)
    restore()
    const figures = await consumed
    await broker.stop()
    return figures
  }

  async isRebuilt(): Promise<string> {
    this.#loseAt(COUNT / 4)
    tool(1, 'store', 'check', this.#dir)
    const [places = ''] = /\d+ damaged places?/.exec(tool(0, 'store', 'rebuild', this.#dir, '--yes')) ?? []
    const broker = await this.#start()
    const figures = await this.#consume(broker)
    await broker.stop()
    return `${places}, ${figures}`
  }

  #start(): Promise<BrokerProcess> {
    return this.#lab.broker({ dir: this.#dir, settings: { ...smallFiles, defaultTopicQueueNums: '2' } })
  }

  async #send(broker: BrokerProcess): Promise<void> {
    const client = await this.#lab.client(broker)
    const producer = client.producer()
    const one = async (): Promise<void> => {
      const { sequence, body } = this.#history.next()
      this.#history.stored(sequence, TOPIC, await producer.send({ topic: TOPIC, body }))
    }
    for (let left = COUNT; left > 0; left -= SENDS_AT_ONCE)
      await Promise.all(Array.from({ length: SENDS_AT_ONCE }, one))
    await this.#lab.close(client)
  }

  /** Loses the page of the log in which a message begins. */
  #loseAt(sequence: number): void {
    const acked = [...this.#history.acked.values()].find((each) => each.sequence === sequence)
    const offset = acked?.commitLogOffset ?? 0
    const lostAt = offset - (offset % PAGE_BYTES)
    const fileBytes = Number(smallFiles.mappedFileSizeCommitLog)
    const path = this.#filesIn('commitlog')[Math.floor(lostAt / fileBytes)] ?? ''
    this.#disk.lose([path], (position) => position === lostAt % fileBytes)
    this.#lostAt.push(lostAt)
  }

  #filesIn(...names: string[]): string[] {
    const dir = join(this.#dir, ...names)
    return readdirSync(dir)
      .sort()
      .map((name) => join(dir, name))
  }

  /** Consumes all messages with three kinds of consumers. */
  async #consume(broker: BrokerProcess): Promise<string> {
    const client = await this.#lab.client(broker)
    const counts = await Promise.all([
      this.#consumeBy((group, take) => client.consumer({ group, topic: TOPIC, from: 'earliest' }).run(take)),
      this.#consumeBy((group, take) =>
        client.consumer({ group, topic: TOPIC, from: 'earliest', ordered: true }).run(take),
      ),
      this.#consumeBy((group, take) => client.pop({ group, topic: TOPIC, from: 'earliest' }).run(take)),
    ])
    await this.#lab.close(client)
    return `${this.#history.acked.size} acknowledged, ${counts.join(', ')} delivered`
  }

  /** @returns the number of messages received */
  async #consumeBy(
    run: (group: string, take: (message: ReceivedMessage) => void) => Promise<unknown>,
  ): Promise<number> {
    const missing = new Set<number>()
    for (const acked of this.#history.acked.values()) if (!this.#isLost(acked)) missing.add(acked.sequence)
    const seen = new Set<number>()
    const ended = run(`worn-${this.#groupCount++}`, ({ body }) => {
      const sequence = this.#history.sequenceOf(body)
      if (sequence === undefined) throw new Error('received an unknown message')
      seen.add(sequence)
      missing.delete(sequence)
    })
    for (let waitedMs = 0; missing.size > 0; waitedMs += 50) {
      if (waitedMs > WAIT_MS_MAX)
        throw new Error(`${missing.size} messages were not delivered: ${[...missing].slice(0, 5)}`)
      await Promise.race([pause(50), ended])
    }
    return seen.size
  }

  #isLost({ commitLogOffset, sequence }: Acked): boolean {
    const end = commitLogOffset + this.#history.bodyOf(sequence).length + HEAD_BYTES_MAX
    return this.#lostAt.some((lostAt) => commitLogOffset < lostAt + PAGE_BYTES && end > lostAt)
  }
}

/**
 * Runs a command of `ternmq`.
 * @returns its output
 */
function tool(expectedStatus: number, ...argv: string[]): string {
  const { status, stderr, stdout } = spawnSync(process.execPath, [MAIN, ...argv], { encoding: 'utf8' })
  if (status !== expectedStatus)
    throw new Error(`${argv.join(' ')} ended with ${status}: ${stderr || stdout}`)
  return stdout
}
