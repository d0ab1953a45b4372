import { messageOf } from '../../base/errors.ts'
import { endpointOf, isLoopback, isWildcard } from '../../base/written/address.ts'
import { ClientError } from '../../client/client-error.ts'
import { toolConnections } from '../../client/cluster/tool-connections.ts'
import { ADVERTISED_INFO, EXTENDED_INFO, START_ID_INFO } from '../../protocol/body/cluster-info.ts'
import { decodeKvTable } from '../../protocol/body/kv-table.ts'
import type { ListedBroker } from '../../protocol/frame/broker-listing.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { certificateAdvice } from '../cluster/certificate-advice.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { type Report, RUN_OUTSIDE_REMEDY, untestedText } from './report.ts'

const TIMEOUT_MS = 3000

type Info = ReadonlyMap<string, string>

/** A broker that has responded. */
interface RespondingBroker {
  readonly address: string
  /** The broker name, followed by the broker id if it is not the master. */
  readonly brokerName: string
  readonly info: Info
}

/** The address at which this command reaches a broker, if it differs from the one advertised to clients. */
export function directAddressOf(cluster: Cluster, address: string): string | undefined {
  const direct = listedBrokerOf(cluster, address)?.direct
  return direct === address ? undefined : direct
}

/**
 * Reports the address that clients get for a broker, and which server answers there.
 * @returns false if `info` came from another broker
 */
export async function checkAddress(
  cluster: Cluster,
  broker: RespondingBroker,
  report: Report,
): Promise<boolean> {
  const { address, brokerName, info } = broker
  const [what, gets] = [`address of ${brokerName}`, `clients get ${address}`]
  const stranger = describeWrongBroker(info, address, listedBrokerOf(cluster, address))
  const direct = directAddressOf(cluster, address)
  if (stranger !== undefined) {
    const todo = direct === undefined ? adviceFor(cluster, address, { connects: true }) : SET_BROKER_IP_ADVICE
    report(what, `${gets}, but ${stranger} answers ${direct === undefined ? 'there' : `at ${direct}`}`, todo)
    return false
  }
  const problem = direct === undefined ? undefined : await problemAt(cluster, broker)
  if (direct !== undefined && problem !== undefined)
    report(what, untestedText(gets, problem, direct), RUN_OUTSIDE_REMEDY)
  else {
    const who = info.has(START_ID_INFO) ? ' and leads to this broker' : ''
    report(what, `${gets}, which connects from here${who}${loopbackNote(cluster, address)}`)
  }
  return true
}

/** Reports an address whose server speaks RocketMQ's protocol but does not handle broker requests. */
export function reportNoBroker(
  cluster: Cluster,
  { address, brokerName }: Omit<RespondingBroker, 'info'>,
  report: Report,
): void {
  const finding = `clients get ${address}, but a NameServer or a proxy answers there`
  report(`address of ${brokerName}`, finding, adviceFor(cluster, address, { connects: true }))
}

const SET_BROKER_IP_ADVICE =
  'set brokerIP1 of this broker to its own name or address in the network of the brokers, and restart it'

export const SLOW_BROKER_ADVICE =
  'it accepts connections, so it is slow, hangs, or opens its store again. Check its log, its disk and its CPU, and run ternmq doctor again'

/** Whether the text of a failure shows that the request had a connection, and then timed out. */
export function isResponseTimeout(failure: string): boolean {
  return failure.includes('no response in time')
}

/** What to do about a broker that does not respond. */
export function adviceForUnreachable(cluster: Cluster, address: string, error: unknown): string {
  const advice = certificateAdvice(messageOf(error))
  if (advice !== undefined) return advice
  if (isResponseTimeout(messageOf(error)) || (error instanceof ClientError && error.code === 'busy'))
    return SLOW_BROKER_ADVICE
  const isDirect = directAddressOf(cluster, address) !== undefined
  return `check that the broker is running. If it is, ${isDirect ? SET_BROKER_IP_ADVICE : adviceFor(cluster, address)}`
}

/**
 * Advises which setting fixes a broker address that is unreachable from here, although the NameServer is reachable.
 * @param connects whether another server answers at the address, so that its port is the likely mistake
 */
export function adviceFor(
  cluster: Cluster,
  address: string,
  { connects = false, setting = 'advertisedAddress' } = {},
): string {
  const namesrv = cluster.client.admin.namesrvAddresses[0] ?? address
  const [host, known] = [hostOf(address), hostOf(namesrv)]
  const [isLocal, isKnownLocal] = [address, namesrv].map((each) => isLoopback(endpointOf(each).host))
  const isHostRight = isLocal ? isKnownLocal : connects || host === known
  const advice = 'give it the host and port at which clients reach it'
  if (isHostRight) return `${advice}: try ${setting}=${host}:PORT, with the port that its container publishes`
  // Do not suggest a loopback address: it would work for this command, but for no other machine.
  if (isKnownLocal)
    return (
      `${advice}: if it runs in a container, try ${setting}=HOST:PORT, with the port that the container publishes. ` +
      `HOST is an address of this machine, or ${known} if all clients run on it` +
      (isWildcard(endpointOf(address).host) ? '' : `. Otherwise check the spelling of ${address}`)
    )
  const value = known + address.slice(host.length)
  return `${advice}: try ${setting}=${value}, if it runs on ${known} and publishes that port${loopbackNote(cluster, address, true)}`
}

/** Returns the host part of an address, keeping the brackets of IPv6. */
function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':'))
}

/**
 * Returns a remark on a loopback or wildcard address. `isWarningOnly` omits it if the broker may be on this machine.
 */
function loopbackNote(cluster: Cluster, address: string, isWarningOnly = false): string {
  const { host } = endpointOf(address)
  if (isWildcard(host))
    return `. Warning: with ${host}, a client on another machine connects to itself. Set brokerIP1 to an address of the broker`
  if (!isLoopback(host)) return ''
  const isRemote =
    directAddressOf(cluster, address) === undefined &&
    cluster.client.admin.namesrvAddresses.every((each) => !isLoopback(endpointOf(each).host))
  if (isRemote) return `. Warning: ${host} is loopback, so a client on another machine connects to itself`
  return isWarningOnly
    ? ''
    : `. ${host} can only be reached from this machine, which is enough if all clients run on it`
}

function listedBrokerOf({ client }: Cluster, address: string): ListedBroker | undefined {
  return toolConnections.get(client)?.direct?.listed(address)
}

/** Describes the broker that answers at an address if it is not the registered one. Needs a TernMQ NameServer. */
function describeWrongBroker(
  info: Info,
  address: string,
  listed: ListedBroker | undefined,
): string | undefined {
  const [startId, advertised = address] = [info.get(START_ID_INFO), info.get(ADVERTISED_INFO)]
  if (advertised !== address) return `the broker whose address is ${advertised}`
  return listed?.startId === undefined || listed.startId === startId ? undefined : 'another broker'
}

/** Connects as an application does, and describes the problem. Undefined if the right broker answers. */
async function problemAt(
  { client }: Cluster,
  { address, info }: RespondingBroker,
): Promise<string | undefined> {
  const request = { code: RequestCode.GET_BROKER_RUNTIME_INFO, extFields: { [EXTENDED_INFO]: 'true' } }
  try {
    const response = await toolConnections.get(client)?.invokeAtExactAddress(address, request, TIMEOUT_MS)
    const startId = response?.code === ResponseCode.SUCCESS && decodeKvTable(response.body).get(START_ID_INFO)
    return startId === info.get(START_ID_INFO) ? undefined : 'leads to another server from here'
  } catch (error) {
    return `does not connect from here: ${messageOf(error)}`
  }
}
