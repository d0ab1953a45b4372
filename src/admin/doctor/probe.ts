import { createHash } from 'node:crypto'
import { messageOf } from '../../base/errors.ts'
import { endpointOf } from '../../base/written/address.ts'
import { toolTlsNets } from '../../client/cluster/tool-connections.ts'
import { PROBE_ID_BYTES } from '../../protocol/model/port-checks.ts'
import { certificateAdvice } from '../cluster/certificate-advice.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { extendedInfo } from '../cluster/runtime-info.ts'
import { reachWith } from '../reach.ts'
import type { VerbContext } from '../verb.ts'
import { adviceFor } from './address-checks.ts'

type ProbeContext = Pick<VerbContext, 'clock' | 'cluster' | 'reach'>

export const NOT_THIS_BROKER = 'connects from here, but does not lead to this broker'

/** A broker port to test, for the clients of a protocol other than RocketMQ's. */
export interface ProbedPort {
  /** The address of the broker for RocketMQ's clients. */
  readonly broker: string
  /** The `host:port` that the broker advertises to clients of this protocol. */
  readonly address: string
  /** The name of the setting that determines the advertised address. */
  readonly setting: string
  /** The runtime info key under which the broker lists the probe tokens that it has received. */
  readonly marksKey: string
  readonly encode: (mark: string) => Buffer
}

/**
 * Sends a unique token to the port and checks that this broker received it. Connecting is not enough: Docker accepts
 * connections with no listener, and another broker may answer. Needs no credentials, and works on Raft members, which
 * forward all calls.
 * @returns the problem, or undefined if the broker answers there
 */
export async function probePort(
  { clock, cluster, reach }: ProbeContext,
  { address, broker, encode, marksKey }: ProbedPort,
): Promise<string | undefined> {
  const occasion = `${broker} ${clock.nowMs()} ${clock.monoMs()}`
  const mark = createHash('sha256').update(occasion).digest().toString('hex', 0, PROBE_ID_BYTES)
  try {
    await reach(endpointOf(address), encode(mark))
  } catch (error) {
    return `does not connect from here: ${messageOf(error)}`
  }
  const marks = (await extendedInfo(cluster, broker)).get(marksKey)
  // Older releases do not record the tokens of port probes, so the check counts as passed.
  return marks === undefined || marks.includes(mark) ? undefined : NOT_THIS_BROKER
}

/** Probes a port, with TLS first if the command uses TLS, as a TLS-only broker logs a warning for a plain probe. */
export async function probePortTlsFirst(context: VerbContext, port: ProbedPort): Promise<string | undefined> {
  const secured = withTls(context)
  return secured && (await probePort(secured, port)) === undefined ? undefined : probePort(context, port)
}

/** Returns the context for a TLS probe. Undefined if the command does not use TLS. */
export function withTls({ clock, cluster, signal }: VerbContext): ProbeContext | undefined {
  const net = toolTlsNets.get(cluster.client)
  return net && { clock, cluster, reach: reachWith({ clock, net }, signal) }
}

export function remedyFor(cluster: Cluster, { address, setting }: ProbedPort, problem: string): string {
  const connects = problem === NOT_THIS_BROKER
  const advice = adviceFor(cluster, address, { connects, setting })
  return connects ? advice : (certificateAdvice(problem) ?? `open that port in the firewall, or ${advice}`)
}
