// Many connected devices, each with a persistent session and a subscription.
import { join } from 'node:path'
import type { BrokerProcess } from '../../test/harness/broker-process.ts'
import { startCluster } from '../../test/harness/cluster.ts'
import { freePorts } from '../../test/harness/free-ports.ts'
import { testFolder } from '../../test/harness/test-end.ts'
import { memoryMiB } from '../measure/process-stats.ts'
import { type Bench, rssMiB, withServers } from '../parts/bench.ts'
import { pause } from '../peer/interruption.ts'
import { runLoad, runSimulated } from './mqtt-load.ts'
import { type Label, REST_MS, type Server, STARTS, serverAt, startTernmq } from './servers.ts'

/** Each run has new servers, which get their devices one at a time, and rest together. */
export async function measureSecureDevices({
  labels,
  note,
  runs,
  scaled,
  storeParent,
}: Bench<Label>): Promise<void> {
  const [name, count] = ['3,000 devices, user and TLS', scaled(3000)]
  for (let run = 0; run < runs; run++)
    await withServers(async (t) => {
      const loaded: { label: Label; server: Server; idleMiB: number }[] = []
      for (const label of labels.filter((each) => each !== 'aedes')) {
        const server = await STARTS[label](t, { storeParent, isSecure: true })
        loaded.push({ label, server, idleMiB: rssMiB(server) })
        const { cpuUs } = await runLoad(t, server, { load: 'stay', qos: 1, count })
        note(label, `${name}: CPU us per new device`, cpuUs)
      }
      await pause(scaled(REST_MS))
      for (const { idleMiB, label, server } of loaded)
        note(
          label,
          `${name}: RSS per device, KiB`,
          ((rssMiB(server) - idleMiB) * 1024) / count,
          'none; at most 30 KiB',
        )
    })
}

export async function measureDevices({ note, runs, scaled, storeParent }: Bench): Promise<void> {
  await withServers(async (t) => {
    const server = await startTernmq(t, { storeParent })
    const devices = await runLoad(t, server, { load: 'stay', qos: 1, count: scaled(18_000) })
    await pause(scaled(REST_MS))
    note('ternmq', '18,000 devices: CPU us per new device', devices.cpuUs)
    note('ternmq', '18,000 devices: RSS, MiB', rssMiB(server), 'at most 256')
    for (let run = 0; run < runs; run++) {
      const seconds = await secondsOf(async () => {
        await server.broker.kill()
        server.broker.spawn()
        await devices.next()
      })
      note('ternmq', '18,000 devices: kill -9 until all are back, s', seconds, 'at most 10')
      note(
        'ternmq',
        '18,000 devices: peak RSS of the restart, MiB',
        memoryMiB(server.pids(), 'VmHWM'),
        'at most 256',
      )
    }
  })
}

/** A follower needs two sockets per device, so it has half as many. */
export function measureFollower({ note, scaled, storeParent }: Bench): Promise<void> {
  return withServers(async (t) => {
    const { spare } = await freePorts({ brokerCount: 3 })
    const portOf = (index: number): number => spare + 10 * index
    const dir = testFolder(t, storeParent)
    const cluster = await startCluster({
      t,
      shape: 'raft',
      each: (index) => ({ dir: join(dir, `n${index}`), settings: { mqttListenPort: portOf(index) } }),
    })
    const at = (broker: BrokerProcess): Server => serverAt(broker, portOf(cluster.brokers.indexOf(broker)))
    const leader = await cluster.leader()
    const follower = at(cluster.broker(leader === cluster.broker(0) ? 1 : 0))
    const devices = await runLoad(t, follower, { load: 'stay', qos: 1, count: scaled(9000) })
    await pause(scaled(REST_MS))
    const name = '9,000 devices at a follower'
    note('ternmq', `${name}: its RSS, MiB`, rssMiB(follower))
    note('ternmq', `${name}: the leader's RSS, MiB`, rssMiB(at(leader)))
    note(
      'ternmq',
      `${name}: leader killed until all are back, s`,
      await secondsOf(() => leader.kill().then(devices.next)),
    )
  })
}

export function measureSimulated({ note, scaled, storeParent }: Bench): Promise<void> {
  return withServers(async (t) => {
    const stdout = await runSimulated('devices', testFolder(t, storeParent), scaled(200_000))
    const figures: Record<string, number[]> = JSON.parse(stdout)
    for (const [figure, values] of Object.entries(figures))
      for (const [step, value] of values.entries())
        note('ternmq', `simulated, up to ${50 * (step + 1)},000 devices: ${figure}`, value, 'flat')
  })
}

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now()
  await work()
  return (performance.now() - beganMs) / 1000
}
