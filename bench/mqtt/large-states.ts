// A million offline sessions, and a million retained messages, on one TernMQ. Each state is built once.
import { testFolder } from '../../test/harness/test-end.ts'
import { memoryMiB } from '../measure/process-stats.ts'
import { type Bench, rssMiB, withServers } from '../parts/bench.ts'
import { TurnProbe } from '../parts/turn-probe.ts'
import { pause } from '../peer/interruption.ts'
import { runLoad, runSimulated } from './mqtt-load.ts'
import { REST_MS, startTernmq } from './servers.ts'

const MILLION = 1_000_000

export function measureOffline({ note, scaled, storeParent }: Bench): Promise<void> {
  return withServers(async (t) => {
    const dir = testFolder(t, storeParent)
    await runSimulated('sessions', dir, scaled(MILLION))
    const server = await startTernmq(t, { storeParent, dir })
    const each = { qos: 1, count: scaled(MILLION), topics: scaled(MILLION), burst: 200 } as const
    const name = 'million offline sessions'
    await runLoad(t, server, { load: 'fill', ...each })
    await pause(scaled(REST_MS))
    note('ternmq', `${name}: RSS, MiB`, rssMiB(server), 'at most 1,024')
    note('ternmq', `${name}: peak RSS, MiB`, memoryMiB(server.pids(), 'VmHWM'))
    await server.broker.kill()
    const killedMs = performance.now()
    await server.broker.start()
    await runLoad(t, server, { load: 'resume', ...each })
    note(
      'ternmq',
      `${name}: kill -9 until 1,000 have their message, s`,
      (performance.now() - killedMs) / 1000,
    )
    note('ternmq', `${name}: RSS after the restart, MiB`, rssMiB(server), 'at most 1,024')
  })
}

export function measureRetained({ note, scaled, storeParent }: Bench): Promise<void> {
  return withServers(async (t) => {
    const probe = new TurnProbe(t)
    const server = await startTernmq(t, { storeParent, ...probe.options })
    const [name, count] = ['million retained messages', scaled(MILLION)]
    const { perS } = await runLoad(t, server, {
      load: 'fill',
      qos: 1,
      count,
      topics: count,
      burst: 200,
      retains: true,
    })
    note('ternmq', `${name}: stored per s`, perS)
    note('ternmq', `${name}: RSS, MiB`, rssMiB(server))
    await probe.during(server, { note, name }, async () => {
      note('ternmq', `${name}: delivered per s`, (await runLoad(t, server, { load: 'read', count })).perS)
    })
  })
}
