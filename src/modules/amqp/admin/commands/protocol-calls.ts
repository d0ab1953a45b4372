import type { BrokerAddress, BrokerChoice, Fields } from '../../../../admin/cluster/cluster.ts'
import type { RequestId } from '../../../../admin/cluster/servers.ts'
import { type Option, text } from '../../../../admin/option.ts'
import type { VerbContext } from '../../../../admin/verb.ts'
import { decodeJsonReport } from '../../../../protocol/body/json-report.ts'
import { hasDataOf } from '../../../../protocol/model/port-facts.ts'
import type { JsonTable } from '../../model/types/host-reports.ts'
import { ownerOf, placeOf } from './host-place.ts'

interface ProtocolCalls {
  readonly options: Readonly<Record<keyof BrokerChoice, Option<string | undefined>>>
  /** Returns a broker with the port. One without it can still have data from earlier runs. */
  entryOf(context: VerbContext, choice: BrokerChoice): Promise<string>
  /** Returns the broker that has the virtual host. Default: `/`, which also has the sessions. */
  addressOf(context: VerbContext, choice: BrokerChoice & { readonly vhost?: unknown }): Promise<string>
  /** Sends a request to that broker. The other options of the verb are its header fields. */
  ask<Report = JsonTable>(
    context: VerbContext,
    code: RequestId,
    input: BrokerChoice & Fields,
    body?: Buffer,
  ): Promise<Report>
}

/** For the verbs of a protocol whose data is in virtual hosts. */
export function protocolCalls(protocol: 'amqp' | 'mqtt'): ProtocolCalls {
  const entryOf: ProtocolCalls['entryOf'] = async (context, choice) => {
    const masters = await context.cluster.masters(choice)
    const first = masters[0] as BrokerAddress
    if (choice.broker !== undefined) return first.address
    for (const { address } of masters)
      if ((await context.dialects.servedAt(address)).some(({ name }) => hasDataOf(name, protocol)))
        return address
    if ((await placeOf(context.cluster, first.address, '/')).ownGroup === undefined)
      context.warn(`no running master has ${protocol}ListenPort, so ${first.brokerName} is used`)
    return first.address
  }
  const addressOf: ProtocolCalls['addressOf'] = async (context, choice) => {
    const [entry, vhost] = [await entryOf(context, choice), String(choice.vhost ?? '/')]
    const group = choice.broker === undefined && (await placeOf(context.cluster, entry, vhost)).elsewhere
    return group ? ownerOf(context.cluster, vhost, group) : entry
  }
  const usual = `that of the virtual host, or the first one that serves ${protocol.toUpperCase()}`
  return {
    options: {
      cluster: text('cluster', 'only brokers of this cluster'),
      broker: text('broker', `the broker, by name or host:port (default: ${usual})`),
    },
    entryOf,
    addressOf,
    async ask(context, code, { broker, cluster, ...fields }, body) {
      const address = await addressOf(context, { broker, cluster, vhost: fields.vhost })
      return decodeJsonReport((await context.cluster.broker(address, code, fields, body)).body)
    },
  }
}
