import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { freePorts } from '../../test/harness/free-ports.ts'
import { benchDir } from '../measure/paths.ts'
import { mavenPackage } from './maven.ts'
import { type Properties, writeProperties } from './properties.ts'
import type { ServerCommand } from './server-processes.ts'

const KAFKA_JARS = 'peer/jars/kafka'
const CLUSTER_ID = '4L6g3nShT-eMCtK--X86sw'

const JVM = [
  ...['-Xms1g', '-Xmx1g', '-server', '-XX:+UseG1GC', '-XX:MaxGCPauseMillis=20'],
  // `jitCpuS` cannot read compiler threads that have ended
  '-XX:-UseDynamicNumberOfCompilerThreads',
]

/** Returns the class path of Kafka's broker, tools and clients. Downloads them if necessary. */
export function kafkaClasspath(): string {
  mavenPackage(KAFKA_JARS, 'lib')
  return join(benchDir, KAFKA_JARS, 'lib/*')
}

/** Formats the stores of a cluster. Each node is broker and controller, and has a copy of all topics. */
export async function kafkaNodes(
  dir: string,
  count: number,
  more: Properties = {},
): Promise<ServerCommand[]> {
  const nodes = await Promise.all(Array.from({ length: count }, () => freePorts()))
  const jvm = [...JVM, '-cp', kafkaClasspath()]
  const majority = Math.floor(count / 2) + 1
  return nodes.map(({ broker: port, raft }, index) => {
    const name = `kafka-${index + 1}`
    const file = join(dir, `${name}.properties`)
    writeProperties(file, {
      'process.roles': 'broker,controller',
      'node.id': index + 1,
      listeners: `CLIENTS://127.0.0.1:${port},CONTROLLER://127.0.0.1:${raft}`,
      'advertised.listeners': `CLIENTS://127.0.0.1:${port}`,
      'listener.security.protocol.map': 'CLIENTS:PLAINTEXT,CONTROLLER:PLAINTEXT',
      'inter.broker.listener.name': 'CLIENTS',
      'group.initial.rebalance.delay.ms': 0,
      'controller.listener.names': 'CONTROLLER',
      'controller.quorum.voters': nodes.map((node, at) => `${at + 1}@127.0.0.1:${node.raft}`).join(),
      'log.dirs': join(dir, name),
      'default.replication.factor': count,
      'min.insync.replicas': majority,
      'offsets.topic.replication.factor': count,
      'transaction.state.log.replication.factor': count,
      'transaction.state.log.min.isr': majority,
      'auto.create.topics.enable': true,
      ...more,
    })
    const format = [...jvm, 'kafka.tools.StorageTool', 'format', '-t', CLUSTER_ID, '-c', file]
    execFileSync('java', format, { stdio: 'ignore', timeout: 60_000 })
    return { name, argv: ['java', ...jvm, 'kafka.Kafka', file], port }
  })
}
