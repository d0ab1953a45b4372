import type { Dialect } from '../../../protocol/model/dialect.ts'
import { replicasWithoutPort } from '../../../protocol/model/port-checks.ts'
import { AMQP_ADDRESS_INFO, AMQP_MARKS_INFO, AMQP_WARNING_INFO } from '../../../protocol/model/port-facts.ts'

/** The first bytes of a `ternmq doctor` probe: the protocol header and a harmless, incomplete heartbeat frame. */
export const PROBE_PREFIX: Buffer = Buffer.from('AMQP\0\0\x09\x01\x08\0\0\0\0\0\x08', 'latin1')

export const amqpDialect: Dialect = {
  name: 'amqp',
  title: 'AMQP',
  checks: {
    title: 'AMQP',
    clients: 'AMQP clients',
    addressSetting: 'advertisedAmqpAddress',
    addressKey: AMQP_ADDRESS_INFO,
    marksKey: AMQP_MARKS_INFO,
    warningKey: AMQP_WARNING_INFO,
    needsLeader: true,
    encodeProbe: (mark) => Buffer.concat([PROBE_PREFIX, Buffer.from(mark, 'hex')]),
    checkCoverage: (brokers) => replicasWithoutPort(brokers, { title: 'AMQP', setting: 'amqpListenPort' }),
  },
}
