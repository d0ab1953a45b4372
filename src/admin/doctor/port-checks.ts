import { endpointOf, isLoopback } from '../../base/written/address.ts'
import { ClientError } from '../../client/client-error.ts'
import { hasSlowDisk, type RaftStatus } from '../../protocol/body/replication-status.ts'
import { parseJavaProperties } from '../../protocol/bytes/java-properties.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { PortChecks } from '../../protocol/model/port-checks.ts'
import { clientCountsOf, clientCountsText } from '../cluster/client-counts.ts'
import { type BrokerAddress, type Cluster, isMaster } from '../cluster/cluster.ts'
import type { VerbContext } from '../verb.ts'
import { directAddressOf } from './address-checks.ts'
import { NOT_THIS_BROKER, probePort, probePortTlsFirst, remedyFor, withTls } from './probe.ts'
import { type Report, RUN_OUTSIDE_REMEDY, untestedText } from './report.ts'

/** A broker that has responded, with its runtime information. */
export interface BrokerWithInfo extends BrokerAddress {
  readonly info: ReadonlyMap<string, string>
}

interface ProbedBroker extends BrokerWithInfo {
  /** Whether the broker belongs to a Raft group that has no leader. */
  readonly lacksLeader: boolean
  /** Whether the broker is a Raft member that was unstable, and so may not have read a port probe in time. */
  readonly isUnsteady: () => Promise<boolean>
}

/** The outcome of one doctor check, as passed to `Report`. */
interface Verdict {
  readonly finding: string
  readonly todo?: string
  readonly isSkipped?: boolean
}

/**
 * Reports a broker's clients, and its port for each protocol.
 * @param name the broker name, with the id if it is not the master
 */
export async function checkPorts(
  context: VerbContext,
  broker: ProbedBroker,
  name: string,
  report: Report,
): Promise<void> {
  const { info } = broker
  const clients = clientCountsText(info)
  if (clients !== '') report(`clients of ${name}`, clients)
  for (const { checks, name: protocol } of context.dialects.all) {
    if (!checks) continue
    const what = `${checks.title} of ${name}`
    const offReason = checks.offKey && info.get(checks.offKey)
    if (offReason !== undefined) report(what, `is off, so ${checks.clients} cannot connect: ${offReason}`)
    const address = info.get(checks.addressKey)
    if (address === undefined) continue
    const { finding, isSkipped, todo } = await portVerdictOf(context, broker, checks, { address, protocol })
    report(what, finding, todo, isSkipped ? 'skipped' : undefined)
    const warning = checks.warningKey && info.get(checks.warningKey)
    if (warning) report(`${checks.title} settings of ${name}`, `Warning: ${warning}`)
  }
}

/** Reports the brokers that do not listen for a protocol although other brokers of the cluster do. */
export function checkPortCoverage(
  { dialects }: VerbContext,
  brokers: readonly BrokerWithInfo[],
  report: Report,
): void {
  for (const { checks, name } of dialects.all) {
    if (!checks) continue
    const checked = brokers.map((broker) => ({
      ...broker,
      isMaster: isMaster(broker),
      hasPort: broker.info.has(checks.addressKey),
      hasClients: clientCountsOf(broker.info).some(({ protocol }) => protocol === name),
    }))
    for (const { finding, isHint, todo, what } of checks.checkCoverage(checked))
      report(what, finding, todo, isHint ? 'skipped' : undefined)
  }
}

/** Whether a Raft member kept its leader between two status reports, and both member and leader are healthy. */
export function isRaftMemberStable(before: RaftStatus, after: RaftStatus | undefined): boolean {
  if (!after || after.leader !== before.leader || after.term !== before.term) return false
  return after.members
    .filter(({ name }) => name === after.name || name === after.leader)
    .every((member) => member.problem === '' && !hasSlowDisk(member))
}

async function portVerdictOf(
  context: VerbContext,
  broker: ProbedBroker,
  checks: PortChecks,
  { address, protocol }: { readonly address: string; readonly protocol: string },
): Promise<Verdict> {
  const { cluster } = context
  const { addressSetting: setting, clients, encodeProbe: encode, marksKey } = checks
  const port = { broker: broker.address, address, setting, marksKey, encode }
  const gets = `${clients} get ${address}${await routeNote(cluster, broker, checks, address)}`
  const connects = `${gets}, which connects from here`
  const success = { finding: broker.info.has(marksKey) ? `${connects} and leads to this broker` : connects }
  const unknown = { finding: `not tested: ${connects}, but it is not known who answers`, isSkipped: true }
  let problem = await probePortTlsFirst(context, port)
  if (problem === NOT_THIS_BROKER && checks.needsLeader && broker.lacksLeader)
    return { ...unknown, todo: 'run ternmq doctor again when the group has a leader' }
  if (problem === NOT_THIS_BROKER && (await broker.isUnsteady()))
    return { ...unknown, todo: 'the member is slow, or its role is changing: run ternmq doctor again later' }
  if (
    problem === NOT_THIS_BROKER &&
    (await settingsOf(cluster, broker)).get('tlsServerMode') === 'enforcing'
  ) {
    const secured = withTls(context)
    if (!secured) return { ...unknown, todo: 'TLS is enforced: run ternmq doctor with TERNMQ_TLS' }
    problem = await probePort(secured, port)
  }
  if (problem === undefined) return success
  const bound = (await settingsOf(cluster, broker)).get(`${protocol}BindAddress`) ?? ''
  if (isLoopback(bound) && !isLoopback(endpointOf(broker.address).host))
    return { finding: `not tested: ${gets}, and only the broker's machine reaches it`, isSkipped: true }
  const direct = directAddressOf(cluster, broker.address)
  if (direct !== undefined) return { finding: untestedText(gets, problem, direct), todo: RUN_OUTSIDE_REMEDY }
  const [finding, todo] = [`${gets}, which ${problem}`, remedyFor(cluster, port, problem)]
  if (await isPortRequired(cluster, broker, checks)) return { finding, todo }
  return { finding: `${finding}. Only ${clients} need it`, todo: `for ${clients}, ${todo}`, isSkipped: true }
}

/** Whether a protocol's port must be reachable: only if it is configured, as unused default ports are firewalled. */
async function isPortRequired(
  cluster: Cluster,
  broker: BrokerAddress,
  { addressSetting, modeSetting }: PortChecks,
): Promise<boolean> {
  if (modeSetting === undefined) return true
  const settings = await settingsOf(cluster, broker)
  return settings.get(modeSetting) === 'required' || Boolean(settings.get(addressSetting))
}

async function settingsOf(
  cluster: Cluster,
  { address }: BrokerAddress,
): Promise<ReadonlyMap<string, string>> {
  const { body } = await cluster.broker(address, RequestCode.GET_BROKER_CONFIG)
  return parseJavaProperties(body.toString())
}

/** Returns a remark if the NameServer routes list other addresses for this protocol than the broker advertises. */
async function routeNote(
  cluster: Cluster,
  broker: BrokerAddress,
  checks: PortChecks,
  address: string,
): Promise<string> {
  if (!isMaster(broker)) return ''
  try {
    const listed = await checks.routedAddresses?.(
      broker.brokerName,
      async (code, fields) => (await cluster.broker(broker.address, code, fields)).body,
    )
    return listed === undefined || listed.join() === address ? '' : ` (routes have ${listed.join(';')})`
  } catch (error) {
    if (error instanceof ClientError) return ` (its route is unknown: ${error.message})`
    throw error
  }
}
