import { decodeHostReport, type JsonTable } from '../../protocol/body/host-reports.ts'
import { type Option, text } from '../option.ts'
import type { VerbContext } from '../verb.ts'
import type { BrokerAddress, BrokerChoice, Fields } from './cluster.ts'

interface ProtocolCalls {
  readonly options: Readonly<Record<keyof BrokerChoice, Option<string | undefined>>>
  /** A broker without the port can still have data from earlier runs. */
  addressOf(context: VerbContext, choice: BrokerChoice): Promise<string>
  /** Sends a request to that broker. The other options of the verb are its header fields. */
  ask<Report = JsonTable>(
    context: VerbContext,
    code: number,
    input: BrokerChoice & Fields,
    body?: Buffer,
  ): Promise<Report>
}

/** For the verbs of a protocol whose data is on one broker. */
export function protocolCalls(protocol: 'amqp' | 'mqtt'): ProtocolCalls {
  const addressOf: ProtocolCalls['addressOf'] = async (context, choice) => {
    const masters = await context.cluster.masters(choice)
    const first = masters[0] as BrokerAddress
    if (choice.broker !== undefined) return first.address
    for (const { address } of masters)
      if ((await context.dialects.servedAt(address)).some(({ name }) => name === protocol)) return address
    context.warn(`no running master has ${protocol}ListenPort, so ${first.brokerName} is used`)
    return first.address
  }
  const usual = `the first one that serves ${protocol.toUpperCase()}`
  return {
    options: {
      cluster: text('cluster', 'only brokers of this cluster'),
      broker: text('broker', `the broker, by name or host:port (default: ${usual})`),
    },
    addressOf,
    async ask(context, code, { broker, cluster, ...fields }, body) {
      const address = await addressOf(context, { broker, cluster })
      return decodeHostReport((await context.cluster.broker(address, code, fields, body)).body)
    },
  }
}
