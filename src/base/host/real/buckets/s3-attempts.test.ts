import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, it } from 'node:test'
import type { Timer } from '../../../host.ts'
import { VirtualClock } from '../../simulated/virtual-clock.ts'
import { textBody } from '../../test-kit/bucket.contract.ts'
import { type Handler, mockServer, refusal, reply, testBucket } from '../../test-kit/test-s3.ts'

/** Skips the pauses between attempts, and counts them as time. Timeouts of 4 s and 15 s do not end. */
class SkippingClock extends VirtualClock {
  readonly pausesMs: number[] = []

  override monoMs(): number {
    return this.pausesMs.reduce((sum, ms) => sum + ms, 0)
  }

  override after(delayMs: number, callback: () => void): Timer {
    if (delayMs === 4000 || delayMs === 15_000) return super.after(delayMs, callback)
    this.pausesMs.push(delayMs)
    const immediate = setImmediate(callback)
    return { cancel: () => clearImmediate(immediate) }
  }
}

function command(): { clock: SkippingClock; notices: string[]; notify: (text: string) => void } {
  const notices: string[] = []
  return { clock: new SkippingClock(Date.now()), notices, notify: (text) => void notices.push(text) }
}

const slowDown = refusal(503, 'SlowDown')

describe('The requests of a command', () => {
  it('outlast minutes of throttling, and show that', async (t) => {
    const options = command()
    const mock = await mockServer(t, (...args) =>
      (options.clock.monoMs() < 240_000 ? slowDown : reply(200))(...args),
    )
    await testBucket(t, mock, options).put('a', textBody('x'))
    assert.ok(options.notices.length > 10 && options.notices.length < mock.seen.length - 3)
    assert.match(
      options.notices[0] ?? '',
      /throttles.*SlowDown\)\. Trying again in \d s, and for up to \d+ s/,
    )
  })

  it('give up after five minutes, and then soon', async (t) => {
    const options = command()
    const bucket = testBucket(t, await mockServer(t, slowDown), options)
    await assert.rejects(bucket.get('a'), /throttles/)
    assert.equal(Math.floor(options.clock.monoMs() / 60_000), 5)
    await assert.rejects(bucket.delete('a'), /throttles/)
    assert.equal(bucket.requests.delete.count, 6)
  })

  it('wait for a server that has gone, but not for a wrong address or a refusal', async (t) => {
    const [mock, options] = [await mockServer(t, refusal(403, 'AccessDenied')), command()]
    const bucket = testBucket(t, mock, options)
    await assert.rejects(bucket.get('a'), /access is denied/)
    mock.server.close().closeAllConnections()
    const wrong = testBucket(t, mock, command())
    for (const each of [bucket, wrong]) await assert.rejects(each.list(''), /cannot be reached/)
    assert.deepEqual([bucket.requests.get.count, wrong.requests.list.count], [1, 2])
    assert.ok(bucket.requests.list.count > 20)
  })

  it('ask before each repeated change', async (t) => {
    const mock = await mockServer(t, slowDown)
    const lost = (): Promise<void> => Promise.reject(new Error('lease lost'))
    const bucket = testBucket(t, mock, command())
    await assert.rejects(bucket.delete('a', lost), /lease lost/)
    await assert.rejects(bucket.create('a', textBody('x'), lost), /lease lost/)
    assert.equal(mock.seen.length, 2)
  })
})

describe('A repeated request', () => {
  it('follows Retry-After, within a limit', async (t) => {
    const date = 'Tue, 05 Jan 2027 10:00:00 GMT'
    const asked = ['7', date.replace('00:00', '01:00'), 'soon', '86400'].map((text) =>
      refusal(503, 'SlowDown', { date, 'retry-after': text }),
    )
    const [patient, clock] = [command(), new SkippingClock(Date.now())]
    for (const options of [patient, { clock }])
      await testBucket(t, await mockServer(t, ...asked, reply(200)), options).get('a')
    const seconds = ({ pausesMs }: SkippingClock): number[] => pausesMs.map((ms) => Math.round(ms / 1000))
    assert.deepEqual(seconds(patient.clock), [7, 60, 0, 233])
    assert.deepEqual(seconds(clock), [7, 20, 0, 20])
  })

  for (const [who, seconds, notify] of [
    ['broker', 30, undefined],
    ['command', 100, () => undefined],
  ] as const)
    it(`of a ${who} reads an object that takes ${seconds} s to its first byte`, async (t) => {
      const clock = new VirtualClock(0)
      const slow: Handler = (_, response) =>
        clock.after(seconds * 1000, () => response.destroyed || response.end('text'))
      const mock = await mockServer(t, slow)
      let arrived = once(mock.server, 'request')
      const reading = testBucket(t, mock, { clock, ...(notify && { notify }) }).get('a')
      for (const timeoutMs of [4000, 12_000, 36_000].filter((ms) => ms < seconds * 1000)) {
        await arrived
        arrived = once(mock.server, 'request')
        await clock.advance(timeoutMs + 500)
      }
      await arrived
      await clock.advance(seconds * 1000)
      assert.equal(String(await reading), 'text')
    })
})
