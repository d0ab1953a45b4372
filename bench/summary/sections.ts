import type { TableChoice } from './excerpt.ts'
import { numberOf } from './report-cells.ts'

/** A report in the manual. */
interface Section {
  /** Name of its page in docs/performance/. */
  readonly page: string
  readonly tables: readonly TableChoice[]
}

/** The goal of the bench `noisy-neighbour` for its quiet clients. */
const QUIET_P99_MS_MAX = 100

const section = (page: string, ...tables: readonly TableChoice[]): Section => ({ page, tables })

/** The rows whose first cell matches. */
function figures(name: RegExp, ...columns: readonly string[]): TableChoice {
  return { columns, keeps: ([first = '']) => name.test(first) }
}

/** The columns of a comparison on two versions of Node.js. */
function beside(peer: string, first = 'figure'): string[] {
  return [first, 'TernMQ', 'Node.js 20', peer, 'ratio']
}

function javaLoads(...columns: readonly string[]): Section {
  return section('rocketmq', {
    columns: ['scenario', 'server', 'broker CPU us/msg', 'msgs/s', ...columns],
    keeps: ([, , cpu]) => cpu !== '-',
  })
}

/** The published reports by the names of their markers, with the rows and columns that their pages have room for. */
export const SECTIONS: Readonly<Record<string, Section>> = {
  startup: section('rocketmq', { columns: ['server', 'first stored message ms', 'idle broker RSS MiB'] }),
  load: javaLoads('p99 ms', 'CPU : peer'),
  'load-single': javaLoads('p99.9 ms'),
  'load-bulk': javaLoads('CPU : peer'),
  'load-secure': javaLoads(),
  grpc: section('rocketmq', { columns: ['load', 'server', 'CPU us/msg', 'msgs/s', 'p99 ms'] }),

  kafka: section(
    'kafka',
    figures(/^(first stored|idle RSS|RSS at full|p99 at 1000)/, 'figure', 'TernMQ', 'Kafka'),
    figures(
      /^(OMB 16|lz4|zstd|OMB 64|OMB 1,000).*(produce|backlog), CPU|^(OMB 16.*KiB|lz4(, 1,000.*)?): live, CPU|^(lz4|lz4, no.*): bytes on/,
      ...beside('Kafka', 'per record'),
    ),
  ),
  'kafka-cluster': section(
    'kafka',
    figures(/1 KiB.*(CPU us|RSS)|groups, lz4, produce: CPU|whole transaction/, 'figure', 'TernMQ', 'base'),
  ),

  amqp: section('amqp', figures(/^(?!.*joined).*CPU us|^(classic|quorum): msgs/, ...beside('RabbitMQ'))),
  'amqp-sizes': section(
    'amqp',
    figures(/RSS/, 'figure', 'TernMQ', 'RabbitMQ'),
    figures(
      /million queues: (RSS,|restart)|backlog: (RSS|restart)|Raft group: (leader|conf)/,
      'figure',
      'TernMQ',
    ),
  ),
  jms: section('amqp', figures(/CPU|OpenWire.*no sync/, ...beside('ActiveMQ Classic'))),

  mqtt: section('mqtt', figures(/CPU|per device/, ...beside('Mosquitto'), 'aedes')),
  'mqtt-sizes': section(
    'mqtt',
    figures(/^idle|connection|queued/, 'figure', 'TernMQ', 'Mosquitto', 'aedes'),
    figures(
      /^[\d,]+ devices(?!.*(peak|leader's))|^million (offline|retained).*: (RSS,|kill)/,
      'figure',
      'TernMQ',
    ),
  ),

  raft: section('clusters', { columns: ['server', 'CPU us/msg of 3 brokers', 'msgs/s', 'p99 us'] }),
  failover: section('clusters', {
    columns: ['server', 'fault of the leader', 'times', 'median ms', 'max ms'],
  }),
  replication: section('clusters', { columns: ['server', 'CPU us/msg of both brokers', 'msgs/s', 'p99 us'] }),
  'catch-up': section('clusters', { columns: ['server', 'copied MB/s'] }),
  shards: section('clusters', { columns: ['shards', 'msgs/s'] }),
  catalogue: section(
    'clusters',
    figures(/p99|^idle|new (group: start|member: longest)|a copy: (file|RSS)|MiB\/s/, 'figure', 'TernMQ'),
  ),

  nats: section('storage', {
    columns: ['load', 'server', 'CPU us/msg of servers', 'msgs/s'],
  }),
  tiering: section(
    'storage',
    { columns: ['figure', 'TernMQ', 'Kafka', 'RocketMQ'] },
    figures(
      /^50 ms|^topic with 1 %|^50,000 queues: added (CPU of the|peak)|^replacement/,
      'figure',
      'TernMQ',
    ),
  ),
  uploads: section(
    'storage',
    figures(/: (bytes|PUTs per|send p99|added (CPU of the|peak))/, 'figure', 'TernMQ', 'Node.js 20'),
  ),
  repair: section('storage', {
    columns: ['log, MiB', 'all output of the other members, KiB', 'until the message is read, ms'],
  }),
  floors: section(
    'storage',
    { columns: ['work', 'CPU us/KiB'] },
    { columns: ['requests', 'CPU us/request'] },
  ),

  'noisy-neighbour': section('heavy-loads', {
    columns: ['load', 'limit MiB', 'peak MiB', 'deaths', 'lost', 'p99 ms'],
    keeps: ([load, , , deaths, lost, p99]) =>
      load === 'none' || deaths !== '0' || lost !== '0' || numberOf(p99) > QUIET_P99_MS_MAX,
  }),
  turns: section('heavy-loads', figures(/^(share|longest turn|slowest)/, '', 'elapsed')),
  'mixed-soak': section('heavy-loads', figures(/^(10|\d*[369]0|120)\.0$/, 'minute', 'anon MiB', 'heap MiB')),
  dashboard: section('heavy-loads', figures(/first load|filter/, 'until the rows are painted', 'ms')),
}

/** The path of the page with a report. */
export function pageOf(name: string): string {
  const page = SECTIONS[name]?.page
  if (page === undefined) throw new RangeError(`the manual has no report ${name}`)
  return `docs/performance/${page}.md`
}
