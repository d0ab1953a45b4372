import { execFileSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '../../test/harness/free-ports.ts'
import { kafkaClasspath, kafkaNodes } from '../peer/kafka.ts'
import { natsPlan } from '../peer/nats.ts'
import type { Properties } from '../peer/properties.ts'
import { Remoting } from '../peer/remoting.ts'
import { type PlansOptions, plansOf } from '../peer/server-plans.ts'
import { type ServerCommand, ServerProcesses } from '../peer/server-processes.ts'
import { AmqpPublisher } from './amqp-publisher.ts'
import { KafkaPublisher } from './kafka-publisher.ts'
import { NatsPublisher } from './nats-publisher.ts'
import type { Publisher } from './publisher.ts'
import { RemotingPublisher } from './remoting-publisher.ts'

/** A server that confirms publishes, ready to be started. */
export interface Alternative {
  readonly label: string
  readonly about: string
  readonly processes: ServerProcesses
  readonly commands: readonly ServerCommand[]
  /**
   * Connects and creates the topic, queue or stream.
   * @throws Error while the server is not up
   */
  readonly open: (body: Buffer) => Promise<Publisher>
  /** Whether the server runs in a JVM, which is slow for its first 25 s of load. */
  readonly isJvm: boolean
  /**
   * Command line of the server's own load tool for a number of messages. Set if a raw connection
   * would not be a fair load for this server.
   */
  readonly loadTool?: (messages: number, sizeBytes: number) => readonly string[]
}

export const KAFKA_VERSION = '4.3.1'
export const KAFKA_PARTITIONS = 4
/** Path from Debian's package `rabbitmq-server`. */
const RABBITMQ = '/usr/lib/rabbitmq/bin/rabbitmq-server'

/** Names accepted by `alternativeOf`. Includes RabbitMQ only if it is installed. */
export const alternatives: readonly string[] = [
  ...['ternmq', 'rocketmq', 'nats', 'kafka'],
  ...(existsSync(RABBITMQ) ? ['rabbitmq'] : []),
]

/** @throws RangeError if the name is not ternmq, rocketmq, nats, kafka or rabbitmq */
export async function alternativeOf(name: string, options: PlansOptions): Promise<Alternative> {
  if (name === 'nats') return nats(options)
  if (name === 'kafka') return kafka(options)
  if (name === 'rabbitmq') return rabbitmq(options)
  const [plan] = await plansOf({ ...options, servers: name })
  if (!plan)
    throw new RangeError(`--servers must be ternmq, rocketmq, nats, kafka or rabbitmq, got "${name}"`)
  let namesrv: Remoting | undefined
  const open = async (body: Buffer) => {
    // Reuses one connection for all attempts: a new one every 3 ms would slow down the start being
    // measured.
    if (!namesrv || namesrv.isClosed) namesrv = await Remoting.open(plan.namesrvPort)
    const port = await namesrv.routePort()
    if (port === undefined) throw new Error('no route to a broker')
    return RemotingPublisher.open(port, body)
  }
  return { ...plan, open, isJvm: plan.label === 'rocketmq' }
}

async function nats(options: PlansOptions): Promise<Alternative> {
  const plan = await natsPlan(options, 1)
  return { ...plan, open: (body) => NatsPublisher.open(plan.port, body), isJvm: false }
}

/**
 * A classic durable queue. RabbitMQ confirms a message once it is written, without waiting for the
 * disk.
 */
async function rabbitmq(options: PlansOptions): Promise<Alternative> {
  const processes = new ServerProcesses(options.storeParent, 'rabbitmq')
  const { broker: port, http: distPort, namesrv: epmdPort } = await freePorts()
  const file = (name: string) => join(processes.dir, name)
  writeFileSync(file('rabbitmq.conf'), `listeners.tcp.1 = 127.0.0.1:${port}\n`)
  writeFileSync(file('plugins'), '[].\n')
  const env = {
    HOME: processes.dir,
    RABBITMQ_NODENAME: `bench${port}@localhost`,
    RABBITMQ_DIST_PORT: String(distPort),
    ERL_EPMD_PORT: String(epmdPort),
    RABBITMQ_MNESIA_BASE: file('mnesia'),
    RABBITMQ_LOG_BASE: file('log'),
    RABBITMQ_CONFIG_FILE: file('rabbitmq'),
    RABBITMQ_ENABLED_PLUGINS_FILE: file('plugins'),
    RABBITMQ_PID_FILE: file('pid'),
  }
  const [, version] = execFileSync('dpkg-query', ['-W', 'rabbitmq-server'], { encoding: 'utf8' })
    .trim()
    .split('\t')
  return {
    label: 'rabbitmq',
    about: `RabbitMQ ${version}, classic durable queue, persistent messages, confirms`,
    processes,
    commands: [
      // Erlang's port mapper. If RabbitMQ started it, it would keep running after RabbitMQ ends.
      { name: 'epmd', argv: ['epmd', '-address', '127.0.0.1', '-port', String(epmdPort)], port: epmdPort },
      { name: 'rabbitmq', argv: [RABBITMQ], port, env },
    ],
    open: (body) => AmqpPublisher.open(port, body),
    isJvm: false,
  }
}

/** Kafka with one node. Its topics have `KAFKA_PARTITIONS`, and its command has the port for clients. */
export async function kafka(
  options: Pick<PlansOptions, 'flushDiskType' | 'storeParent'>,
  more: Properties = {},
): Promise<Alternative> {
  const classpath = kafkaClasspath()
  const processes = new ServerProcesses(options.storeParent, 'kafka')
  const sync = options.flushDiskType === 'SYNC_FLUSH'
  const commands = await kafkaNodes(processes.dir, 1, {
    'num.partitions': KAFKA_PARTITIONS,
    ...(sync && { 'log.flush.interval.messages': 1 }),
    ...more,
  })
  const port = commands[0]?.port ?? 0
  return {
    label: 'kafka',
    about: `Kafka ${KAFKA_VERSION}, KRaft, one node, heap 1g, flush ${sync ? 'per batch' : 'by the system'}; load by its ProducerPerformance, acks=all`,
    processes,
    commands,
    open: (body) => KafkaPublisher.open(port, body),
    isJvm: true,
    loadTool: (messages, sizeBytes) => [
      ...['java', '-Xms512m', '-Xmx512m', '-cp', classpath, 'org.apache.kafka.tools.ProducerPerformance'],
      ...['--topic', 'bench', '--num-records', String(messages), '--record-size', String(sizeBytes)],
      ...['--throughput', '-1', '--producer-props', `bootstrap.servers=127.0.0.1:${port}`, 'acks=all'],
    ],
  }
}
