import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { Connection, ConnectionEvents } from '../../base/host.ts'
import type { Steps } from '../../base/steps.ts'
import { SLICES_MS_PER_TURN } from '../../base/work-slices.ts'
import { COPY_STEP_BYTES } from '../../store/copy/copy-slices.ts'
import type { LogCopier } from '../../store/copy/log-copier.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { silentLog } from '../../store/test-kit/test-store.ts'
import { FRAME_HEAD_BYTES, putFrameHead } from '../stream/ha-frame.ts'
import { MasterLink } from './master-link.ts'

/** A link whose frames are words. Those that begin with "table" take several turns, and "slow" takes one. */
class Run {
  readonly clock = new VirtualClock(0)
  readonly seen: string[] = []
  readonly link: MasterLink
  isPaused = false
  #events: ConnectionEvents | undefined
  #isClosed = false

  constructor() {
    const connection: Partial<Connection> = {
      start: (events) => {
        this.#events = events
      },
      pause: () => {
        this.isPaused = true
      },
      resume: () => {
        this.isPaused = false
      },
      destroy: () => this.close(),
    }
    const control = (_: number, content: Buffer): Steps | undefined => {
      const word = content.toString()
      if (word.startsWith('table')) return this.#load(word)
      if (word.startsWith('slow')) this.clock.pass(SLICES_MS_PER_TURN)
      this.seen.push(word.trim())
      return undefined
    }
    this.link = new MasterLink({
      connection: connection as Connection,
      clock: this.clock,
      log: silentLog,
      store: { log: { undurableBytes: 0 } } as MessageStore,
      copier: {} as LogCopier,
      frames: { log: () => undefined, heartbeat: () => undefined, control },
      onUnsupported: assert.fail,
      onClosed: () => this.seen.push('closed'),
    })
  }

  receive(...words: string[]): void {
    const frames = words.map((word) => {
      const head = Buffer.alloc(FRAME_HEAD_BYTES)
      putFrameHead(head, 0, -1, word.length)
      return Buffer.concat([head, Buffer.from(word)])
    })
    const chunk = Buffer.concat(frames)
    this.#events?.data(chunk)
    // a connection uses its buffer again
    chunk.fill(0)
  }

  close(): void {
    if (!this.#isClosed) this.#events?.closed(undefined)
    this.#isClosed = true
  }

  *#load(word: string): Steps {
    for (let step = 0; step < 5; step++) {
      this.clock.pass(SLICES_MS_PER_TURN)
      yield
    }
    if (word === 'table-bad') throw new Error('invalid')
    this.seen.push(word)
  }
}

describe('MasterLink', () => {
  it('reads the frames after a table only when that is loaded', async () => {
    const run = new Run()
    run.receive('a', 'table-1', 'b', 'table-2', 'c')
    run.receive('d')
    assert.deepEqual([run.seen, run.isPaused], [['a'], true])
    await run.clock.settle()
    assert.deepEqual([run.seen, run.isPaused], [['a', 'table-1', 'b', 'table-2', 'c', 'd'], false])
  })

  it('leaves the rest of a chunk to later turns when its time is used up', async () => {
    const run = new Run()
    const words = Array.from({ length: 8 }, (_, index) => `slow-${index}`)
    run.receive(...words.map((word) => word.padEnd(COPY_STEP_BYTES - FRAME_HEAD_BYTES)))
    assert.deepEqual([run.seen, run.isPaused], [words.slice(0, 2), true])
    run.close()
    await run.clock.settle()
    assert.deepEqual(run.seen, [...words, 'closed'])
  })

  it('takes all that a master has sent before it closed the connection', async () => {
    const run = new Run()
    run.receive('table-1', 'table-2', 'last')
    run.close()
    await run.clock.settle()
    assert.deepEqual(run.seen, ['table-1', 'table-2', 'last', 'closed'])
  })

  for (const isClosed of [false, true])
    it(`gives up a table when it is destroyed ${isClosed ? 'after' : 'before'} the connection ends`, async () => {
      const run = new Run()
      run.receive('table-1', 'a')
      if (isClosed) run.close()
      run.link.destroy()
      await run.clock.settle()
      assert.deepEqual(run.seen, ['closed'])
    })

  it('takes nothing after a table that it cannot load', async () => {
    const run = new Run()
    run.receive('table-bad', 'a')
    await run.clock.settle()
    assert.deepEqual(run.seen, ['closed'])
  })
})
