import type { Random, Siblings } from '../../base/host.ts'
import { endpointOf } from '../../base/written/address.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import type { BrokerPlan } from './broker-plans.ts'

/** Other users of the machine can see the flags of a process, but not its environment. */
const VARIABLE = 'SIBLINGS_OF_TERNMQ'

/** Returns the environment variables for the brokers of a supervisor. */
export function siblingVariables(
  { secret }: Siblings,
  plans: readonly BrokerPlan[],
  namesrvPort: number | undefined,
): Record<string, string> {
  const ports = plans.flatMap(({ member, settings: { dLegerPeers = '', listenPort } }) => [
    Number(listenPort),
    // without --replicas, the other members belong to other supervisors
    ...(member === undefined ? [] : dLegerPeers.split(';').map((peer) => endpointOf(addressOf(peer)).port)),
  ])
  return { [VARIABLE]: JSON.stringify({ secret, ports: [...new Set([namesrvPort ?? 0, ...ports])].join() }) }
}

/** Returns the siblings of this process's supervisor. Without a supervisor, creates a new secret. */
export function siblingsOf(
  random: Random,
  environment: Readonly<Record<string, string | undefined>>,
): Siblings {
  const text = environment[VARIABLE]
  if (text === undefined) return { secret: random.bytes(32).toString('hex'), ports: [] }
  const fields = JsonFields.ofBody(Buffer.from(text), VARIABLE)
  return { secret: fields.text('secret'), ports: fields.text('ports').split(',').map(Number) }
}

/** @param peer `name-host:port` */
function addressOf(peer: string): string {
  return peer.slice(peer.indexOf('-') + 1)
}
