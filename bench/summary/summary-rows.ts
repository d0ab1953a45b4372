import type { CellAddress } from './report-cells.ts'

/** A row of a summary: two cells of one report. */
export interface SummaryRow {
  readonly about: string
  /** Name of the page in docs/performance/. */
  readonly page: string
  readonly ours: CellAddress
  readonly theirs: CellAddress
  /** Whether the README has it too. */
  readonly isHeadline?: boolean
}

export interface SummaryTable {
  readonly head: readonly [about: string, ours: string, theirs: string]
  readonly rows: readonly SummaryRow[]
}

type Cells = Pick<SummaryRow, 'page' | 'ours' | 'theirs'>

const headline = (about: string, cells: Cells): SummaryRow => ({ about, ...cells, isHeadline: true })
const detail = (about: string, cells: Cells): SummaryRow => ({ about, ...cells })

/** For a report with a row per server. `load`: the cells before the server's name. */
function byServer(page: string, column: string, ...load: readonly string[]): Cells {
  return inRows(page, column, [
    [...load, 'ternmq'],
    [...load, 'rocketmq'],
  ])
}

function inRows(page: string, column: string, [ours, theirs]: readonly [string[], string[]]): Cells {
  return { page, ours: { row: ours, column }, theirs: { row: theirs, column } }
}

/** For a report with a column per server. */
function inColumns(page: string, peer: string): (figure: string) => Cells {
  return (figure) => ({
    page,
    ours: { row: [figure], column: 'TernMQ' },
    theirs: { row: [figure], column: peer },
  })
}

const besideActivemq = inColumns('jms', 'ActiveMQ Classic 6.1.8')
const besideKafka = inColumns('kafka', 'Kafka')
const besideMosquitto = inColumns('mqtt', 'Mosquitto 2.0.20')
const besideRabbitmq = inColumns('amqp', 'RabbitMQ 4.2.5')

const BROKER_CPU = 'broker CPU us/msg'
const IN_FLIGHT = '200 in flight, no sync'
const SYNCED = 'one at a time, synced'

export const summaryTables: readonly SummaryTable[] = [
  {
    head: ['RocketMQ clients', 'TernMQ', 'RocketMQ 5.5.0'],
    rows: [
      headline('start until the first message is stored, ms', byServer('startup', 'first stored message ms')),
      headline('memory of an idle broker, MiB', byServer('startup', 'idle broker RSS MiB')),
      headline('Java client, 64 threads: sends/s', byServer('comparison', 'msgs/s', 'send-sync-64')),
      headline('Java client, 64 threads: CPU us/send', byServer('comparison', BROKER_CPU, 'send-sync-64')),
      detail(
        'Java client, backlog: messages/s',
        byServer('single-messages', 'msgs/s', 'consume-backlog-128'),
      ),
      detail('Java client: transactions/s', byServer('single-messages', 'msgs/s', 'tx')),
      detail(
        'Java client, send to receive at 1,000/s: p99 ms',
        byServer('single-messages', 'p99 ms', 'e2e-1k'),
      ),
      headline(
        'Java client, send to receive at 1,000/s: p99.9 ms',
        byServer('single-messages', 'p99.9 ms', 'e2e-1k'),
      ),
      headline('gRPC: sends/s', byServer('grpc', 'msgs/s', 'send')),
      detail('gRPC: CPU us/send', byServer('grpc', 'CPU us/msg', 'send')),
      detail('gRPC: p99 of a send, ms', byServer('grpc', 'p99 ms', 'send')),
      detail('gRPC: receives/s', byServer('grpc', 'msgs/s', 'receive')),
      detail('gRPC: p99 of a receive, ms', byServer('grpc', 'p99 ms', 'receive')),
    ],
  },
  {
    head: ["Kafka's Java client", 'TernMQ', 'Kafka 4.3.1'],
    rows: [
      headline('start until the first record is stored, ms', besideKafka('first stored record, ms')),
      headline('memory at full load, MiB', besideKafka('RSS at full load, MiB')),
      headline(
        'produce 1 KiB, 16 partitions: CPU us/record',
        besideKafka('OMB 16 partitions, 1 KiB: produce, CPU us'),
      ),
      headline('produce JSON, lz4: CPU us/record', besideKafka('lz4: produce, CPU us')),
      detail('JSON, lz4: bytes on disk/record', besideKafka('lz4: bytes on disk')),
      detail('the same without the key index', besideKafka('lz4, no key index, 3 groups: bytes on disk')),
      headline('read a backlog of 1 KiB: CPU us/record', besideKafka('1 KiB: backlog, CPU us')),
      detail('read a backlog of lz4: CPU us/record', besideKafka('lz4: backlog, CPU us')),
      headline(
        'read a backlog of small lz4 batches, 1,000 partitions: CPU us/record',
        besideKafka('lz4, 1,000 partitions: backlog, CPU us'),
      ),
      detail('live consumer, lz4: CPU us/record', besideKafka('lz4: live, CPU us')),
      detail('the same with 1,000 partitions', besideKafka('lz4, 1,000 partitions: live, CPU us')),
    ],
  },
  {
    head: ["RabbitMQ's Go client", 'TernMQ', 'RabbitMQ 4.2.5'],
    rows: [
      headline('classic queue: messages/s', besideRabbitmq('classic: msgs/s')),
      headline('classic queue: CPU us/message', besideRabbitmq('classic: CPU us/msg')),
      detail('quorum queue: CPU us/message', besideRabbitmq('quorum: CPU us/msg')),
      detail('memory per empty queue, KiB', besideRabbitmq('RSS per empty durable queue, KiB')),
      headline(
        'memory for a backlog of 500,000, MiB',
        besideRabbitmq('RSS growth by a backlog of 500,000, MiB'),
      ),
    ],
  },
  {
    head: ['MQTT', 'TernMQ', 'Mosquitto 2.0.20'],
    rows: [
      headline('QoS 1 in bursts: CPU us/message', besideMosquitto('QoS 1: CPU us/delivery')),
      headline(
        'QoS 1, one at a time: CPU us/message',
        besideMosquitto('QoS 1, single messages: CPU us/delivery'),
      ),
      headline('memory of an idle broker, MiB', besideMosquitto('idle RSS, MiB')),
      headline('memory per connection, KiB', besideMosquitto('RSS per subscribed connection, KiB')),
    ],
  },
  {
    head: ['JMS clients', 'TernMQ', 'ActiveMQ Classic 6.1.8'],
    rows: [
      headline(
        'OpenWire, 200 in flight, no sync: messages/s',
        besideActivemq(`OpenWire, ${IN_FLIGHT}: messages/s`),
      ),
      headline('the same: CPU us/message', besideActivemq(`OpenWire, ${IN_FLIGHT}: CPU us/message`)),
      headline('the same: memory, MiB', besideActivemq(`OpenWire, ${IN_FLIGHT}: RSS, MiB`)),
      headline(
        'OpenWire, one at a time, synced: CPU us/message',
        besideActivemq(`OpenWire, ${SYNCED}: CPU us/message`),
      ),
      detail(
        'AMQP 1.0, 200 in flight, no sync: messages/s',
        besideActivemq(`AMQP 1.0, ${IN_FLIGHT}: messages/s`),
      ),
      detail('the same: CPU us/message', besideActivemq(`AMQP 1.0, ${IN_FLIGHT}: CPU us/message`)),
      detail(
        'AMQP 1.0, one at a time, synced: CPU us/message',
        besideActivemq(`AMQP 1.0, ${SYNCED}: CPU us/message`),
      ),
    ],
  },
  {
    head: ['replication', 'TernMQ', 'RocketMQ 5.5.0'],
    rows: [
      detail('master and slave: sends/s', byServer('replication', 'msgs/s')),
      detail('master and slave: CPU us/send', byServer('replication', 'CPU us/msg of both brokers')),
      detail('a slave catches up: MB/s', byServer('catch-up', 'copied MB/s')),
      detail(
        'Raft, confirmed from the page cache: sends/s',
        inRows('raft', 'msgs/s', [['ternmq-page-cache'], ['rocketmq']]),
      ),
      detail(
        'Raft, outage after the leader is killed: ms',
        inRows('failover', 'median ms', [
          ['ternmq', 'kill -9'],
          ['rocketmq', 'kill -9'],
        ]),
      ),
    ],
  },
  {
    head: ['TernMQ under a C generator', 'one shard', 'two shards'],
    rows: [detail('100 bytes: sends/s', inRows('shards', 'msgs/s', [['1'], ['2']]))],
  },
]
