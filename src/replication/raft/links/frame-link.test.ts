import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import type { ConnectionEvents } from '../../../base/host.ts'
import { Turn } from '../../../base/turn.ts'
import { BufferPool, HUGE_BUFFER_BYTES } from '../../../transport/buffer-pool.ts'
import { FrameLink } from './frame-link.ts'

/** A link whose other side is the test. */
class Wire {
  readonly clock = new VirtualClock(0)
  readonly writes: Buffer[] = []
  readonly frames: [number, string][] = []
  readonly closes: unknown[] = []
  readonly link: FrameLink
  isDestroyed = false
  /** Bytes of large buffers that the link has not returned. */
  lentBytes = 0
  /** While it is set, each write leaves its last byte unsent. */
  isBusy = false
  #events: ConnectionEvents | undefined

  constructor() {
    const end = { host: 'a', port: 1 }
    const connection = {
      ...{ remote: end, local: end, bufferedBytes: 0, pause() {}, resume() {}, end() {} },
      start: (events: ConnectionEvents) => {
        this.#events = events
      },
      write: (bytes: Buffer) => {
        this.writes.push(Buffer.from(bytes))
        connection.bufferedBytes = this.isBusy ? 1 : 0
        return !this.isBusy
      },
      destroy: () => {
        this.isDestroyed = true
      },
    }
    const pool = new BufferPool({
      take: (bytes) => {
        if (bytes > HUGE_BUFFER_BYTES) this.lentBytes += bytes
        return Buffer.alloc(bytes)
      },
      release: (buffer) => {
        if (buffer.length > HUGE_BUFFER_BYTES) this.lentBytes -= buffer.length
      },
    })
    this.link = new FrameLink(
      connection,
      { turn: new Turn(this.clock), pool },
      {
        frame: (kind, content) => {
          if (content.toString() === 'bad') throw new Error('bad')
          this.frames.push([kind, content.toString()])
        },
        closed: (error) => this.closes.push(error),
      },
    )
  }

  close(): void {
    this.#events?.closed(undefined)
  }

  /** Overwrites the chunk afterwards, as a socket does. */
  receive(bytes: Buffer): void {
    const chunk = Buffer.from(bytes)
    this.#events?.data(chunk)
    chunk.fill(0xee)
  }
}

function bytesOf(frames: readonly (readonly [number, string])[]): Buffer {
  const { link, writes } = new Wire()
  for (const [kind, text] of frames)
    link.send(kind, [Buffer.from(text.slice(0, 2)), Buffer.from(text.slice(2))])
  link.flush()
  return Buffer.concat(writes)
}

describe('a link between members', () => {
  it('sends the frames of a turn in one write', async () => {
    const { clock, link, writes } = new Wire()
    link.send(7, [Buffer.from('a'), Buffer.from('b')])
    link.send(0, [])
    await clock.settle()
    assert.deepEqual(
      writes.map((bytes) => bytes.toString('hex')),
      ['000000020761620000000000'],
    )
  })

  it('reads frames that are split at any two bytes', () => {
    const frames = [
      [7, 'a longer one'],
      [0, ''],
      [6, 'x'],
      [9, 'the longest of them all'],
      [0, ''],
    ] as const
    const bytes = bytesOf(frames)
    for (let first = 0; first <= bytes.length; first++)
      for (let second = first; second <= bytes.length; second++) {
        const wire = new Wire()
        for (const part of [bytes.subarray(0, first), bytes.subarray(first, second), bytes.subarray(second)])
          wire.receive(part)
        assert.deepEqual(wire.frames, frames, `split at ${first} and ${second}`)
      }
  })

  it('takes a large frame only after the handshake', () => {
    const bytes = bytesOf([
      [7, 'x'.repeat(3_000_000)],
      [6, 'next'],
    ])
    const [stranger, member] = [new Wire(), new Wire()]
    stranger.receive(bytes.subarray(0, 5))
    assert.deepEqual([stranger.isDestroyed, stranger.closes.length], [true, 1])
    member.link.authenticated()
    for (let at = 0; at < bytes.length; at += 65_536) member.receive(bytes.subarray(at, at + 65_536))
    assert.deepEqual(
      member.frames.map(([, text]) => text.length),
      [3_000_000, 4],
    )
  })

  it('returns the memory of frames that are sent or read, and all when it is closed', () => {
    const wire = new Wire()
    const { link } = wire
    link.authenticated()
    wire.isBusy = true
    for (let i = 0; i < 3; i++) {
      link.send(7, [Buffer.alloc(499_995)])
      link.flush()
    }
    assert.equal(wire.lentBytes, 500_000)
    const bytes = Buffer.concat(wire.writes)
    wire.receive(bytes.subarray(0, 100))
    wire.receive(bytes.subarray(100, 600_000))
    assert.deepEqual([wire.frames.length, wire.lentBytes], [1, 1_000_000])
    wire.close()
    assert.equal(wire.lentBytes, 0)
  })

  it('closes once, and reads no more, after a negative size or a refused frame', () => {
    for (const bad of [Buffer.alloc(5, 0xff), bytesOf([[1, 'bad']])]) {
      const wire = new Wire()
      wire.link.authenticated()
      wire.receive(Buffer.concat([bytesOf([[1, 'before']]), bad, bytesOf([[1, 'after']])]))
      wire.receive(bytesOf([[1, 'later']]))
      assert.deepEqual([wire.frames, wire.isDestroyed, wire.closes.length], [[[1, 'before']], true, 1])
    }
  })

  it('sends its last frames when it is released, and passes later bytes on unchanged', () => {
    const wire = new Wire()
    const ends = { remote: { host: 'client', port: 2 }, local: { host: 'member', port: 3 } }
    wire.link.send(4, [])
    const released = wire.link.release(ends)
    const received: string[] = []
    released.start({ data: (chunk) => received.push(chunk.toString()), drained() {}, closed() {} })
    wire.receive(Buffer.from('request'))
    assert.deepEqual([wire.writes.length, received, released.remote], [1, ['request'], ends.remote])
  })
})
