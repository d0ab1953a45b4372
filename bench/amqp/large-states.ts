// A million queues, and a backlog of ten million, on one TernMQ. Each state is built once, and each run restarts it.
import assert from 'node:assert/strict'
import { touchMemory } from '../measure/page-cache.ts'
import { memoryMiB } from '../measure/process-stats.ts'
import { type Bench, rssMiB, withServers } from '../parts/bench.ts'
import { TurnProbe } from '../parts/turn-probe.ts'
import { pause, poll } from '../peer/interruption.ts'
import { backlogCount, fillBacklog, type LoadFigures, runLoad, withChannel } from './amqp-load.ts'
import { startTernmq, storeUse, type Ternmq } from './servers.ts'

export const MILLION = 1_000_000
const REST_MS = 8000
const STORED_BYTES_MAX = 512

export function measureMillion({ note, runs, scaled, storeParent }: Bench): Promise<void> {
  return withServers(async (t) => {
    const [server, count] = [await startTernmq(t, { storeParent }), scaled(MILLION)]
    const { perS } = await runLoad(server, { load: 'spread', count, coalesces: true })
    note('ternmq', 'million queues: declared and filled per s', perS)
    await pause(scaled(REST_MS))
    note('ternmq', 'million queues: RSS, MiB', rssMiB(server), 'at most 512')
    note('ternmq', 'million queues: peak RSS, MiB', memoryMiB(server.pids(), 'VmHWM'))
    note('ternmq', 'million queues: files', storeUse(server).files, 'at most 200')
    for (let run = 0; run < runs; run++) {
      note(
        'ternmq',
        'million queues: restart after kill -9, s',
        await restartS(server, 'bench.0000000'),
        'at most 5',
      )
      note('ternmq', 'million queues: RSS after the restart, MiB', rssMiB(server), 'at most 512')
    }
    assert.equal((await runLoad(server, { load: 'count', count, coalesces: true })).count, count)
  })
}

export function measureBacklog({ note, runs, scaled, storeParent }: Bench): Promise<void> {
  return withServers(async (t) => {
    const probe = new TurnProbe(t)
    const server = await startTernmq(t, { storeParent, ...probe.options })
    const count = scaled(MILLION)
    const steps: (LoadFigures & { readonly rssMiB: number })[] = []
    for (let millions = 1; millions <= 10; millions++) {
      touchMemory(storeParent, count * STORED_BYTES_MAX)
      steps.push({ ...(await fillBacklog(server, count)), rssMiB: rssMiB(server) })
    }
    const after = (millions: number) => steps[millions - 1] ?? assert.fail(`there is no step ${millions}`)
    note('ternmq', 'backlog: RSS at one million, MiB', after(1).rssMiB)
    note(
      'ternmq',
      'backlog: RSS growth up to ten million, MiB',
      after(10).rssMiB - after(1).rssMiB,
      'at most 32',
    )
    for (const millions of [2, 3, 4]) {
      const [early, late] = [after(millions), after(millions + 6)]
      note('ternmq', 'backlog: msgs/s, 2nd to 4th million', early.perS)
      note('ternmq', 'backlog: msgs/s, 8th to 10th million', late.perS)
      note('ternmq', 'backlog: ratio of these rates', late.perS / early.perS, 'at least 0.9')
      note('ternmq', 'backlog: CPU us/msg, 2nd to 4th million', early.cpuUs)
      note('ternmq', 'backlog: CPU us/msg, 8th to 10th million', late.cpuUs)
    }
    for (let run = 0; run < runs; run++)
      note('ternmq', 'backlog: restart after kill -9, s', await restartS(server, 'backlog'), 'at most 2')
    assert.equal(await backlogCount(server), 10 * count)
    await probe.during(server, { note, name: 'purge of ten million' }, async () => {
      await withChannel(server, (channel) => channel.purgeQueue('backlog'))
      await pause(scaled(2 * REST_MS))
    })
  })
}

/** Kills the broker. Returns the time from its start until a client has a message of this queue. */
async function restartS(server: Ternmq, queue: string): Promise<number> {
  await server.broker.kill()
  const startMs = performance.now()
  server.broker.spawn()
  const attempt = (): Promise<number> =>
    withChannel(server, async (channel) => {
      assert.ok(await channel.get(queue))
      const seconds = (performance.now() - startMs) / 1000
      await channel.close()
      return seconds
    })
  return poll(attempt, { what: `a message of ${queue}`, everyMs: 20, isFinal: () => !server.broker.isAlive })
}
