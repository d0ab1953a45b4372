import { decodeHostReport, type JsonTable } from '../../protocol/body/host-reports.ts'
import type { BrokerAddress, BrokerChoice, Fields } from '../cluster/cluster.ts'
import { text, textOr } from '../option.ts'
import type { VerbContext } from '../verb.ts'

export const needs = 'Only TernMQ brokers from 0.7 on have virtual hosts.'

export const brokerOptions = {
  cluster: text('cluster', 'only brokers of this cluster'),
  broker: text('broker', 'the broker, by name or host:port (default: the first one that serves AMQP)'),
}

export const hostOptions = { vhost: textOr('/', 'vhost', 'the virtual host'), ...brokerOptions }

/** Sends a request to the broker with the virtual hosts. The other options of the verb are its header fields. */
export async function askHosts<Report = JsonTable>(
  context: VerbContext,
  code: number,
  { broker, cluster, ...fields }: BrokerChoice & Fields,
  body?: Buffer,
): Promise<Report> {
  const address = await hostsAddress(context, { broker, cluster })
  return decodeHostReport((await context.cluster.broker(address, code, fields, body)).body)
}

/** A broker without the port can still have queues from earlier runs. */
export async function hostsAddress(context: VerbContext, choice: BrokerChoice): Promise<string> {
  const masters = await context.cluster.masters(choice)
  const first = masters[0] as BrokerAddress
  if (choice.broker !== undefined) return first.address
  for (const { address } of masters)
    if ((await context.dialects.servedAt(address)).some(({ hasQueues }) => hasQueues)) return address
  context.warn(`no running master has amqpListenPort, so ${first.brokerName} is used`)
  return first.address
}
