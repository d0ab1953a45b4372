// Disk space while messages flow beside a backlog that nobody consumes. The backlog is spread over all log files.
import assert from 'node:assert/strict'
import { type Bench, withServers } from '../parts/bench.ts'
import { TurnProbe } from '../parts/turn-probe.ts'
import { pause } from '../peer/interruption.ts'
import { backlogCount, runLoad } from './amqp-load.ts'
import { startTernmq, storeUse } from './servers.ts'

const LOG_FILE_MIB = 80
const ROUNDS = 40
/** Messages of 1 KiB per round. */
const KEPT = 5000
const CONSUMED = 50_000
const REST_MS = 20_000

export function measureDisk({ note, scaled, storeParent }: Bench): Promise<void> {
  return withServers(async (t) => {
    const probe = new TurnProbe(t)
    const settings = { mappedFileSizeCommitLog: scaled(LOG_FILE_MIB) * 2 ** 20 }
    const server = await startTernmq(t, { storeParent, settings, ...probe.options })
    const common = { bodyBytes: 1024, coalesces: true }
    let peakMiB = 0
    await probe.during(server, { note, name: 'reclaiming' }, async () => {
      for (let round = 0; round < ROUNDS; round++) {
        await runLoad(server, { ...common, load: 'fill', queue: 'backlog', count: scaled(KEPT) })
        await runLoad(server, { ...common, load: 'flow', inFlight: 200, count: scaled(CONSUMED) })
        peakMiB = Math.max(peakMiB, storeUse(server).diskMiB)
      }
      await pause(REST_MS)
    })
    const liveMiB = (ROUNDS * scaled(KEPT)) / 1024
    const goal = `at most ${Math.round(2 * liveMiB + 3 * scaled(LOG_FILE_MIB))}`
    note('ternmq', 'disk: bodies published, MiB', (ROUNDS * scaled(KEPT + CONSUMED)) / 1024)
    note('ternmq', 'disk: bodies in the backlog, MiB', liveMiB)
    note('ternmq', 'disk: peak use at full load, MiB', peakMiB, goal)
    note('ternmq', `disk: use ${REST_MS / 1000} s later, MiB`, storeUse(server).diskMiB, goal)
    assert.equal(await backlogCount(server), ROUNDS * scaled(KEPT))
  })
}
