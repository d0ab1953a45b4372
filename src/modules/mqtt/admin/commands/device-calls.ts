import type { BrokerAddress, BrokerChoice, Fields } from '../../../../admin/cluster/cluster.ts'
import type { RequestId } from '../../../../admin/cluster/servers.ts'
import { text } from '../../../../admin/option.ts'
import { JoinedServers, oncePerCatalogue } from '../../../../admin/users/joined-servers.ts'
import type { ClusterContext, VerbContext } from '../../../../admin/verb.ts'
import { MqError } from '../../../../base/errors.ts'
import { decodeJsonReport } from '../../../../protocol/body/json-report.ts'

export const versionRequirement = 'Only TernMQ brokers from 0.12.0 on have device users.'

export const brokerOptions = {
  cluster: text('cluster', 'only brokers of this cluster'),
  broker: text('broker', 'the broker, by name or host:port (default: those that serve MQTT)'),
}

/** Returns the chosen masters that serve MQTT, or the only master. */
export async function mqttMasters(
  context: ClusterContext,
  choice: BrokerChoice,
): Promise<readonly BrokerAddress[]> {
  const masters = await context.cluster.masters(choice)
  if (masters.length === 1) return masters
  const served = await Promise.all(masters.map(({ address }) => context.dialects.enabledDialectsAt(address)))
  return masters.filter((_, index) => served[index]?.some(({ name }) => name === 'mqtt'))
}

/** The result is never empty. */
async function deviceBrokers(context: VerbContext, choice: BrokerChoice): Promise<readonly BrokerAddress[]> {
  const serving = await mqttMasters(context, choice)
  if (serving.length > 0) return serving
  throw new MqError('invalidParameter', 'No running master has mqttListenPort. Choose one with --broker.')
}

/** Returns the brokers that must get a change of device users or rules: one for each catalogue. */
export async function brokersToChange(context: VerbContext, choice: BrokerChoice): Promise<BrokerAddress[]> {
  return oncePerCatalogue(await deviceBrokers(context, choice), await JoinedServers.of(context, choice))
}

/** Sends a query to the first MQTT broker, or else the first master. The command's other options become the request's header fields. */
export async function queryDevices<Report>(
  context: VerbContext,
  code: RequestId,
  { broker, cluster, ...fields }: BrokerChoice & Fields,
): Promise<Report> {
  const [serving] = await mqttMasters(context, { broker, cluster })
  const { address } = serving ?? (await context.cluster.firstMaster({ broker, cluster }))
  return decodeJsonReport((await context.cluster.broker(address, code, fields)).body)
}

/** Sends a change to all brokers, so that none keeps a revoked password. @returns false if none had the item */
export async function changeDevices(
  context: VerbContext,
  code: RequestId,
  input: BrokerChoice & Fields,
): Promise<boolean> {
  const { broker, cluster, ...fields } = input
  const brokers = await brokersToChange(context, { broker, cluster })
  const responses = await Promise.all(
    brokers.map(({ address }) => context.cluster.broker(address, code, fields)),
  )
  return responses.some(({ body }) => !decodeJsonReport<{ isMissing?: boolean }>(body).isMissing)
}
