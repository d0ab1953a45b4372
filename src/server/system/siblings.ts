import type { Random, Siblings } from '../../base/host.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'

/** Other users of the machine can see the flags of a process, but not its environment. */
const VARIABLE = 'SIBLINGS_OF_TERNMQ'

/** Returns the environment variables for the brokers of a supervisor. */
export function siblingVariables({ ports, secret }: Siblings): Record<string, string> {
  return { [VARIABLE]: JSON.stringify({ secret, ports: ports.join() }) }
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
