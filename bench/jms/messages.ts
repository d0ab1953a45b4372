import { join } from 'node:path'
import { Activemq, JMS_FOLDER, type JmsPorts, jmsPortsOf, listenersAt } from '../../test/harness/activemq.ts'
import { BrokerProcess } from '../../test/harness/broker-process.ts'
import { freePorts } from '../../test/harness/free-ports.ts'
import { downloadJars } from '../../test/harness/maven.ts'
import type { ServerProcess } from '../../test/harness/server-process.ts'
import { type TestEnd, testFolder } from '../../test/harness/test-end.ts'
import { type Ask, startJava } from '../../test/tiering/java-program.ts'
import { benchDir } from '../measure/paths.ts'
import { cpuS, jitCpuS, memoryMiB } from '../measure/process-stats.ts'
import { type Bench, withServers } from '../parts/bench.ts'
import { nodeFor } from '../peer/server-name.ts'

const LOADS = [
  { name: '200 in flight, no sync', syncs: false, inFlight: 200, count: 30_000, ratioMax: 0.33 },
  { name: 'one at a time, synced', syncs: true, inFlight: 1, count: 6000, ratioMax: 0.6 },
] as const
const WARM_ROUNDS = 3

type Load = (typeof LOADS)[number]
type Start = (
  t: TestEnd,
  dir: string,
  ports: JmsPorts,
  load: Load,
) => Promise<{ readonly process: ServerProcess }>

function ternmqStart(label: string): Start {
  return (t, dir, ports, { syncs }) =>
    BrokerProcess.start(t, {
      dir,
      node: nodeFor(label).path,
      settings: { ...listenersAt(ports), jmsSyncSends: syncs },
    })
}

const STARTS: Readonly<Record<'classic' | 'ternmq' | 'ternmq-node20', Start>> = {
  ternmq: ternmqStart('ternmq'),
  'ternmq-node20': ternmqStart('ternmq-node20'),
  classic: (t, dir, ports, { syncs }) =>
    Activemq.start(t, {
      kind: 'classic',
      dir,
      ports,
      jvm: ['-Dplain=true', `-Dsync=${syncs ? 'always' : 'periodic'}`],
    }),
}

type Label = keyof typeof STARTS

export function measureMessages(bench: Bench<Label>): Promise<void> {
  return withServers(async (t) => {
    const jars = await downloadJars(join(JMS_FOLDER, 'java'))
    const ask = startJava(t, [
      '-Xmx512m',
      '-XX:+UseSerialGC',
      '-cp',
      jars,
      join(benchDir, 'jms/JmsLoad.java'),
    ])
    for (const load of LOADS) for (const label of bench.labels) await measureOne(bench, label, load, ask)
  })
}

function measureOne(
  { note, runs, scaled, storeParent }: Bench<Label>,
  label: Label,
  load: Load,
  ask: Ask,
): Promise<void> {
  return withServers(async (t) => {
    const ports = jmsPortsOf(await freePorts())
    const pids = [Number((await STARTS[label](t, testFolder(t, storeParent), ports, load)).process.pid)]
    const usedS = (): number => cpuS(pids) - jitCpuS(pids)
    const count = scaled(load.count)
    const urls = {
      OpenWire: `tcp://127.0.0.1:${ports.openwire}`,
      'AMQP 1.0': `amqp://127.0.0.1:${ports.amqp}`,
    }
    for (const [protocol, url] of Object.entries(urls)) {
      const name = `${protocol}, ${load.name}`
      for (let run = -WARM_ROUNDS; run < runs; run++) {
        const [beganS, beganMs] = [usedS(), performance.now()]
        await ask(`${url} ${count} ${load.inFlight}`)
        if (run < 0) continue
        note(label, `${name}: CPU us/message`, ((usedS() - beganS) * 1e6) / count, `at most ${load.ratioMax}`)
        note(label, `${name}: messages/s`, (1000 * count) / (performance.now() - beganMs))
        note(label, `${name}: RSS, MiB`, memoryMiB(pids, 'VmRSS'), 'at most 0.5')
      }
    }
  })
}
