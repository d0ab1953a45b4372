import type { CellAddress } from './report-cells.ts'

export type Language = 'en' | 'zh'

/** A row of the README's table: two cells of one report. */
export interface Headline {
  readonly about: Readonly<Record<Language, string>>
  readonly peer: string
  readonly better: 'higher' | 'lower'
  /** A key of `SECTIONS`. */
  readonly section: string
  readonly ours: CellAddress
  readonly theirs: CellAddress
}

/** For a report with a column per server. */
function beside(peer: string, section: string, figure: string): Omit<Headline, 'about' | 'better'> {
  return { peer, section, ours: { row: [figure], column: 'TernMQ' }, theirs: { row: [figure], column: peer } }
}

export const HEADLINES: readonly Headline[] = [
  {
    about: { en: 'start until the first stored record, ms', zh: '从启动到存入第一条记录，毫秒' },
    better: 'lower',
    ...beside('Kafka', 'kafka', 'first stored record, ms'),
  },
  {
    about: { en: 'memory at full load, MiB', zh: '满载时的内存，MiB' },
    better: 'lower',
    ...beside('Kafka', 'kafka', 'RSS at full load, MiB'),
  },
  {
    about: { en: 'produce 1 KiB, CPU µs/record', zh: '写入 1 KiB 记录，CPU 微秒/条' },
    better: 'lower',
    ...beside('Kafka', 'kafka', 'OMB 16 partitions, 1 KiB: produce, CPU us'),
  },
  {
    about: { en: 'read a backlog, CPU µs/record', zh: '读取堆积记录，CPU 微秒/条' },
    better: 'lower',
    ...beside('Kafka', 'kafka', 'OMB 16 partitions, 1 KiB: backlog, CPU us'),
  },
  {
    about: { en: 'Java client, sends/s', zh: 'Java 客户端发送，条/秒' },
    better: 'higher',
    peer: 'RocketMQ',
    section: 'load',
    ours: { row: ['send-sync-64', 'ternmq'], column: 'msgs/s' },
    theirs: { row: ['send-sync-64', 'rocketmq'], column: 'msgs/s' },
  },
  {
    about: { en: 'classic queue, messages/s', zh: '经典队列，条/秒' },
    better: 'higher',
    ...beside('RabbitMQ', 'amqp', 'classic: msgs/s'),
  },
  {
    about: { en: 'OpenWire without sync, messages/s', zh: 'OpenWire，不同步刷盘，条/秒' },
    better: 'higher',
    ...beside('ActiveMQ Classic', 'jms', 'OpenWire, 200 in flight, no sync: messages/s'),
  },
  {
    about: { en: 'single QoS 1 messages, CPU µs/message', zh: '逐条发送的 QoS 1 消息，CPU 微秒/条' },
    better: 'lower',
    ...beside('Mosquitto', 'mqtt', 'QoS 1, single messages: CPU us/delivery'),
  },
]
