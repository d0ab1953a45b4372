import type { Random, Siblings } from '../../base/host.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'

/** The environment variable that passes the shared secret to child brokers. A flag would be visible to other users. */
const SIBLINGS_VARIABLE = 'SIBLINGS_OF_TERNMQ'

/** Returns the environment variables that pass the shared secret and ports to a supervisor's child brokers. */
export function siblingVariables({ ports, secret }: Siblings): Record<string, string> {
  return { [SIBLINGS_VARIABLE]: JSON.stringify({ secret, ports: ports.join() }) }
}

/** Reads the secret and ports shared by one supervisor's processes. Without a supervisor, creates a new secret. */
export function siblingsOf(
  random: Random,
  environment: Readonly<Record<string, string | undefined>>,
): Siblings {
  const text = environment[SIBLINGS_VARIABLE]
  if (text === undefined) return { secret: random.bytes(32).toString('hex'), ports: [] }
  const fields = JsonFields.ofBody(Buffer.from(text), SIBLINGS_VARIABLE)
  return { secret: fields.text('secret'), ports: fields.text('ports').split(',').map(Number) }
}
