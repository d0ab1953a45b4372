import assert from 'node:assert/strict'
import { it } from 'node:test'
import { GroupClock } from '../../base/group-clock.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { MasterTime } from './master-time.ts'

const [NOW_MS, HOUR_MS] = [1_795_000_000_000, 3_600_000]
const nothing = (): void => undefined

it('a slave keeps the time of its master through a promotion, until its own clock is corrected', () => {
  const machine = new VirtualClock(NOW_MS + 8 * HOUR_MS)
  const clock = new GroupClock(machine)
  const time = new MasterTime(clock, { debug: nothing, info: nothing, warn: nothing, error: nothing })
  const hoursAfterStep = (hours: number): number => {
    machine.setWallMs(NOW_MS + hours * HOUR_MS)
    return (clock.nowMs() - NOW_MS) / HOUR_MS
  }
  time.applyStatus(Buffer.from(JSON.stringify({ timeMs: NOW_MS })), machine.monoMs())
  assert.equal(clock.startedAheadMs, 8 * HOUR_MS)
  assert.deepEqual([8, 0, -3].map(hoursAfterStep), [0, 0, 0])
  time.stop()
  assert.deepEqual([-3, 5, 0, 2].map(hoursAfterStep), [0, 0, 0, 2])
})
