// The startup code of a JMS protocol with its own port. It must not import the gateway, which is loaded lazily.
import type { Connection } from '../../../base/host.ts'
import { gauge, singleSample } from '../../../base/metric.ts'
import type { Dialect } from '../../../protocol/model/dialect.ts'
import { replicasWithoutPort } from '../../../protocol/model/port-checks.ts'
import { ProbeDetectingConnection, ProbeMarks } from '../../contract/probe-marks.ts'
import type { Service, ServiceContext } from '../../contract/service.ts'

export interface JmsPort {
  /** The protocol's name. Its port setting is `<name>ListenPort`. */
  readonly name: string
  readonly title: string
  readonly addressSetting: string
  /** The first bytes of a `ternmq doctor` probe: a frame that stays incomplete after the probe's mark. */
  readonly probePrefix: Buffer
}

export function dialectOf({ addressSetting, name, probePrefix, title }: JmsPort): Dialect {
  return {
    name,
    title,
    checks: {
      ...{ title, addressSetting, clients: `${title} clients`, needsLeader: true },
      ...{ addressKey: `${name}Address`, marksKey: `${name}ProbeMarks`, warningKey: `${name}Warning` },
      encodeProbe: (mark) => Buffer.concat([probePrefix, Buffer.from(mark, 'hex')]),
      checkCoverage: (brokers) => replicasWithoutPort(brokers, { title, setting: `${name}ListenPort` }),
    },
  }
}

export function serviceOf(
  { name, probePrefix, title }: JmsPort,
  { management, port }: ServiceContext<unknown>,
  load: Service['load'],
): Service {
  const marks = new ProbeMarks()
  return {
    load,
    metrics: [
      gauge(`ternmq_${name}_connections`, `Connections of ${title} clients`, [], () =>
        singleSample(port.gateway?.connectionCount ?? 0),
      ),
    ],
    wrap: (connection: Connection) => new ProbeDetectingConnection(connection, probePrefix, marks),
    facts: () => {
      if (port.address === '') return {}
      const warning = management.hostAccounts.warnings().join('; ')
      return {
        [`${name}Address`]: port.address,
        [`${name}ProbeMarks`]: marks.text,
        ...(warning && { [`${name}Warning`]: warning }),
      }
    },
  }
}
