import type { BrokerAddress, BrokerChoice, Fields } from '../../../../admin/cluster/cluster.ts'
import type { RequestId } from '../../../../admin/cluster/servers.ts'
import { type Option, text } from '../../../../admin/option.ts'
import type { ClusterContext, VerbContext } from '../../../../admin/verb.ts'
import { decodeJsonReport } from '../../../../protocol/body/json-report.ts'
import { hasDataOf } from '../../../../protocol/model/port-facts.ts'
import type { JsonTable } from '../../model/types/vhost-reports.ts'
import { locateVhost, vhostMasterOf } from './vhost-location.ts'

interface ProtocolCalls {
  readonly options: Readonly<Record<keyof BrokerChoice, Option<string | undefined>>>
  /** Finds a broker with the protocol's port. Falls back to the first master, whose store may still have its data. */
  entryBrokerOf(context: ClusterContext, choice: BrokerChoice): Promise<string>
  /** Returns the address of the broker that has a virtual host. The default one, `/`, also has the MQTT sessions. */
  addressOf(context: VerbContext, choice: BrokerChoice & { readonly vhost?: unknown }): Promise<string>
  /** Sends a request to the virtual host's broker. The command's other options become header fields. */
  ask<Report = JsonTable>(
    context: VerbContext,
    code: RequestId,
    input: BrokerChoice & Fields,
    body?: Buffer,
  ): Promise<Report>
}

/** Creates the request helpers for the CLI commands of AMQP or MQTT, whose data is in virtual hosts. */
export function protocolCalls(protocol: 'amqp' | 'mqtt'): ProtocolCalls {
  const entryOf: ProtocolCalls['entryBrokerOf'] = async (context, choice) => {
    const masters = await context.cluster.masters(choice)
    const first = masters[0] as BrokerAddress
    if (choice.broker !== undefined) return first.address
    for (const { address } of masters)
      if ((await context.dialects.enabledDialectsAt(address)).some(({ name }) => hasDataOf(name, protocol)))
        return address
    if ((await locateVhost(context.cluster, first.address, '/')).ownGroup === undefined)
      context.warn(`no running master has ${protocol}ListenPort, so ${first.brokerName} is used`)
    return first.address
  }
  const addressOf: ProtocolCalls['addressOf'] = async (context, choice) => {
    const [entry, vhost] = [await entryOf(context, choice), String(choice.vhost ?? '/')]
    const group = choice.broker === undefined && (await locateVhost(context.cluster, entry, vhost)).elsewhere
    return group ? vhostMasterOf(context.cluster, vhost, group) : entry
  }
  const usual = `that of the virtual host, or the first one that serves ${protocol.toUpperCase()}`
  return {
    options: {
      cluster: text('cluster', 'only brokers of this cluster'),
      broker: text('broker', `the broker, by name or host:port (default: ${usual})`),
    },
    entryBrokerOf: entryOf,
    addressOf,
    async ask(context, code, { broker, cluster, ...fields }, body) {
      const address = await addressOf(context, { broker, cluster, vhost: fields.vhost })
      return decodeJsonReport((await context.cluster.broker(address, code, fields, body)).body)
    },
  }
}
