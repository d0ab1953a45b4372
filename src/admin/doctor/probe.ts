import { createHash } from 'node:crypto'
import { messageOf } from '../../base/errors.ts'
import { endpointOf } from '../../base/written/address.ts'
import { toolTlsNets } from '../../client/cluster/tool-connections.ts'
import { MARK_BYTES } from '../../protocol/model/port-checks.ts'
import { certificateAdvice } from '../cluster/certificate-advice.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { extendedInfo } from '../cluster/runtime-info.ts'
import { reachWith } from '../reach.ts'
import type { VerbContext } from '../verb.ts'
import { adviceFor } from './address-checks.ts'

type ProbeContext = Pick<VerbContext, 'clock' | 'cluster' | 'reach'>

export const NOT_THIS_BROKER = 'connects from here, but does not lead to this broker'

/** The port of a broker for the clients of another protocol. */
export interface ProbedPort {
  /** The address of the broker for RocketMQ's clients. */
  readonly broker: string
  /** `host:port` that the other clients get. */
  readonly address: string
  /** The setting for that. */
  readonly setting: string
  /** The key of the marks in the runtime info. */
  readonly marksKey: string
  readonly encode: (mark: string) => Buffer
}

/**
 * Docker accepts connections at a published port even if nothing listens behind it, and another broker may answer. So
 * the broker must have got the mark that is sent there. That needs no key, and works at members of a Raft group, which
 * pass all calls on.
 * @returns undefined if the broker answers there
 */
export async function problemAt(
  { clock, cluster, reach }: ProbeContext,
  { address, broker, encode, marksKey }: ProbedPort,
): Promise<string | undefined> {
  const occasion = `${broker} ${clock.nowMs()} ${clock.monoMs()}`
  const mark = createHash('sha256').update(occasion).digest().toString('hex', 0, MARK_BYTES)
  try {
    await reach(endpointOf(address), encode(mark))
  } catch (error) {
    return `does not connect from here: ${messageOf(error)}`
  }
  const marks = (await extendedInfo(cluster, broker)).get(marksKey)
  // earlier releases note none
  return marks === undefined || marks.includes(mark) ? undefined : NOT_THIS_BROKER
}

/** Like `problemAt`, but begins with TLS if the command has it. A broker that enforces TLS warns of a plain probe. */
export async function firstProblemAt(context: VerbContext, port: ProbedPort): Promise<string | undefined> {
  const secured = withTls(context)
  return secured && (await problemAt(secured, port)) === undefined ? undefined : problemAt(context, port)
}

/** The context for a probe with TLS. Undefined if the command has none. */
export function withTls({ clock, cluster, signal }: VerbContext): ProbeContext | undefined {
  const net = toolTlsNets.get(cluster.client)
  return net && { clock, cluster, reach: reachWith({ clock, net }, signal) }
}

export function remedyFor(cluster: Cluster, { address, setting }: ProbedPort, problem: string): string {
  const connects = problem === NOT_THIS_BROKER
  const advice = adviceFor(cluster, address, { connects, setting })
  return connects ? advice : (certificateAdvice(problem) ?? `open that port in the firewall, or ${advice}`)
}
