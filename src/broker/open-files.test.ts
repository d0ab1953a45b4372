import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError, messageOf } from '../base/errors.ts'
import { errnoError } from '../base/host/errno-error.ts'
import { FaultyDisk } from '../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { TEST_START_MS, testHost } from '../store/test-kit/test-store.ts'
import { BrokerFixture } from './test-kit/broker-fixture.ts'

/** Calls that open a file or a folder. */
const OPENING: ReadonlySet<string> = new Set(['open', 'list', 'syncDir'])

/** Calls that `LockedDisk` refuses while it cannot read the lock. */
const GUARDED: ReadonlySet<string> = new Set(['write', 'truncate', 'rename', 'unlink', 'mkdir', 'syncDir'])

/** Distance between the calls at which the failures begin. With 1, the test takes half a minute. */
const STRIDE = 23

const KINDS = [{}, { DELAY: '1' }, { TIMER_DELAY_SEC: '20' }]

/** A broker that creates topics, and gets plain and delayed messages with keys. */
class Load {
  readonly clock = new VirtualClock(TEST_START_MS)
  readonly disk = new FaultyDisk({ clock: this.clock })
  readonly test = BrokerFixture.open({ host: testHost(this.disk, this.clock), store: { handlesMax: 2 } })
  readonly stored: string[] = []
  readonly topics: string[] = []
  refusedCount = 0

  async round(): Promise<void> {
    const topic = `T${this.topics.length}`
    this.test.topic(topic, 1)
    this.topics.push(topic)
    for (let i = 0; i < 6; i++) {
      const body = `${topic}-${i}`.padEnd(400)
      const appended = (outcome: string): void => {
        if (outcome === 'notWritable') this.refusedCount++
        else this.stored.push(body)
      }
      try {
        this.test.put(
          { topic, body, properties: { KEYS: body.trim(), ...KINDS[i % KINDS.length] } },
          { appended },
        )
      } catch (error) {
        assert(error instanceof MqError || /EMFILE/.test(messageOf(error)), messageOf(error))
        this.refusedCount++
      }
      await this.clock.advance(i % 2 === 0 ? 0 : 2000)
    }
  }

  async bodiesAt(test: BrokerFixture): Promise<string[]> {
    const bodies: string[] = []
    for (const topic of this.topics) bodies.push(...(await test.bodies(topic)))
    return [...new Set(bodies)].sort()
  }
}

/** @returns whether the load has reached that call */
async function failFrom(first: number, countMax: number, isLockUnchecked: boolean): Promise<boolean> {
  const load = new Load()
  const { clock, disk, test } = load
  let calls = 0
  const end = disk.fail(({ kind }) => {
    const isFailing = (OPENING.has(kind) ? ++calls : calls) > first && calls <= first + countMax
    if (isFailing && isLockUnchecked && GUARDED.has(kind))
      throw new MqError('notWritable', 'cannot verify the lock', {
        cause: errnoError('EMFILE', 'open', 'lock'),
      })
    return isFailing && OPENING.has(kind)
  }, 'EMFILE')
  for (let round = 0; round < 6; round++) await load.round()
  end()
  await clock.advance(40_000)
  const { store } = test.broker
  const where = `${countMax} failures from call ${first} on`
  load.refusedCount = 0
  await load.round()
  await clock.advance(40_000)
  assert.deepEqual(
    [store.refusal, store.checkpointFailure, store.index?.failure, load.refusedCount],
    [undefined, undefined, undefined, 0],
    where,
  )
  assert.deepEqual(await load.bodiesAt(test), load.stored.sort(), where)
  const next = BrokerFixture.open({ host: testHost(disk.afterPowerLoss('lost', test.host.random), clock) })
  assert.deepEqual(await load.bodiesAt(next), load.stored, where)
  for (const topic of load.topics) next.broker.topics.require(topic)
  return calls > first
}

describe('a broker with too many open files', () => {
  it('reports the cause until a file can be opened again', async () => {
    const load = new Load()
    await load.round()
    const end = load.disk.fail(({ kind }) => OPENING.has(kind), 'EMFILE')
    await load.round()
    assert.match(load.test.broker.refusal ?? '', /no file can be opened/)
    end()
    await load.clock.advance(5000)
    assert.equal(load.test.broker.refusal, undefined)
  })

  for (const [when, countMax, isLockUnchecked] of [
    ['a moment', 2, false],
    ['a long time', Number.POSITIVE_INFINITY, false],
    ['its lock could not be checked', Number.POSITIVE_INFINITY, true],
  ] as const)
    it(`recovers by itself after ${when}, and loses nothing [sweep]`, async () => {
      let first = 0
      while (await failFrom(first, countMax, isLockUnchecked)) first += STRIDE
      assert(first > 100, `${first} calls`)
    })
})
