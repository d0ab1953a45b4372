import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Clock, Connection, ConnectionEvents } from '../../base/host.ts'
import { silentLog, TestStore, testHost, testSettings } from '../../store/test-kit/test-store.ts'
import { encodeControl } from '../stream/handshake.ts'
import { type LinkEvents, SlaveLink } from './slave-link.ts'

/** Takes output only when the test says so, and does not copy it before, as a real socket. */
class SlowConnection implements Connection {
  readonly remote = { host: '10.0.0.2', port: 1 }
  readonly local = { host: '10.0.0.1', port: 2 }
  readonly bufferedBytes = 0
  readonly taken: Buffer[] = []
  events: ConnectionEvents | undefined
  #waiting: { readonly bytes: Buffer; readonly asWritten: Buffer }[] = []

  start(events: ConnectionEvents): void {
    this.events = events
  }

  write(bytes: Buffer): boolean {
    this.#waiting.push({ bytes, asWritten: Buffer.from(bytes) })
    return false
  }

  /** @returns the number of bytes */
  drain(): number {
    const waiting = this.#waiting
    this.#waiting = []
    for (const { asWritten, bytes } of waiting) {
      assert.ok(bytes.equals(asWritten), 'output was overwritten before the connection had taken it')
      this.taken.push(asWritten)
    }
    if (waiting.length > 0) this.events?.drained()
    return waiting.reduce((sum, { bytes }) => sum + bytes.length, 0)
  }

  pause(): void {}
  resume(): void {}
  end(): void {}
  destroy(): void {}
}

/** Takes all output at once. Fails if it gets too much in one turn. */
class FastConnection extends SlowConnection {
  readonly #clock: Clock
  #turnBytes = 0

  constructor(clock: Clock) {
    super()
    this.#clock = clock
  }

  override write(bytes: Buffer): boolean {
    this.#turnBytes += bytes.length
    assert.ok(this.#turnBytes < 400_000, 'clients of the master have to wait')
    this.#clock.endOfTurn(() => {
      this.#turnBytes = 0
    })
    this.taken.push(Buffer.from(bytes))
    return true
  }
}

const noEvents: LinkEvents = {
  message: () => undefined,
  stranger: () => undefined,
  rocketmqStart: (link) => link.destroy(),
  acked: () => undefined,
  closed: () => undefined,
}

/** A link to a slave without messages, and a master whose log is only in its files. */
async function linkToEmptySlave(
  messages: number,
  connectionOf = (_clock: Clock) => new SlowConnection(),
): Promise<{ connection: SlowConnection; link: SlaveLink; test: TestStore }> {
  const host = testHost()
  const settings = testSettings({ commitLogFileBytes: 8 * 1024 * 1024 })
  const before = new TestStore(host, settings)
  before.store.open()
  for (let i = 0; i < messages; i++) await before.send({ topic: 'orders', body: `${i}`.repeat(20_000) })
  await Promise.all([before.store.close(), host.clock.advance(5000)])
  const test = new TestStore(host, settings)
  test.store.open()
  const connection = connectionOf(host.clock)
  const parts = { connection, clock: host.clock, log: silentLog, plainFrameBytes: 1024, events: noEvents }
  return { connection, link: new SlaveLink({ ...parts, store: test.store }), test }
}

describe('the link to a slave', () => {
  it('sends the log after large tables, which the connection takes late', async () => {
    const { connection, link, test } = await linkToEmptySlave(80)
    link.write(encodeControl(4, Buffer.alloc(1000)))
    link.begin(0)
    // the first call comes while the log is read from its files
    for (let idle = 0; idle < 3; await test.host.clock.settle()) idle = connection.drain() > 0 ? 0 : idle + 1
    assert.equal(link.sentEnd, test.store.log.end)
  })

  it('lets other connections work while it sends a long log', async () => {
    const { connection, link, test } = await linkToEmptySlave(80, (clock) => new FastConnection(clock))
    link.begin(0)
    await test.host.clock.settle()
    assert.equal(link.sentEnd, test.store.log.end)
    assert.ok(connection.taken.length > 4)
  })

  it('keeps changes of tables back while the connection takes nothing, up to a limit', async () => {
    const { connection, link } = await linkToEmptySlave(0)
    link.begin(0)
    const frame = encodeControl(5, Buffer.alloc(1024 * 1024))
    for (let i = 0; i < 100; i++) link.sendChanges(frame)
    assert.equal(connection.drain(), frame.length)
    assert.equal(connection.drain(), 0, 'the link is closed')
  })

  it('reads nothing any more when it was closed', async () => {
    const { connection, link, test } = await linkToEmptySlave(10)
    link.write(encodeControl(4, Buffer.alloc(1000)))
    link.begin(0)
    link.end()
    connection.drain()
    await test.host.clock.settle()
    assert.equal(link.sentEnd, 0)
  })
})
