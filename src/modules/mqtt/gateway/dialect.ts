import type { Dialect } from '../../../protocol/model/dialect.ts'
import { replicasWithoutPort } from '../../../protocol/model/port-checks.ts'
import { MQTT_ADDRESS_INFO, MQTT_MARKS_INFO, MQTT_WARNING_INFO } from '../../../protocol/model/port-facts.ts'

/** The prefix of `ternmq doctor`'s port probe: an incomplete CONNECT packet, so that the broker reports no error. */
export const PROBE_PREFIX: Buffer = Buffer.from('\x10\x7fprobe', 'latin1')

export const mqttDialect: Dialect = {
  name: 'mqtt',
  title: 'MQTT',
  checks: {
    title: 'MQTT',
    clients: 'MQTT clients',
    addressSetting: 'advertisedMqttAddress',
    addressKey: MQTT_ADDRESS_INFO,
    marksKey: MQTT_MARKS_INFO,
    warningKey: MQTT_WARNING_INFO,
    needsLeader: true,
    encodeProbe: (mark) => Buffer.concat([PROBE_PREFIX, Buffer.from(mark, 'hex')]),
    checkCoverage: (brokers) => replicasWithoutPort(brokers, { title: 'MQTT', setting: 'mqttListenPort' }),
  },
}
