import type { Authority, Principal } from '../../../auth/authority.ts'
import type { KafkaConnection } from '../kafka-connection.ts'

/**
 * Returns the user of a connection as it is now. Its type and its account may have changed since the login.
 * @returns why the connection may do nothing, if it has no such user
 */
export function currentUserOf(authority: Authority, connection: KafkaConnection): Principal | string {
  const { principal } = connection
  if (!principal) return 'the client has not logged in. Give it a user and a password for SASL'
  const current = authority.principal(principal.name)
  if (!current) return `User:${principal.name} was deleted`
  if (current.secret !== principal.secret) return `the password of User:${principal.name} was changed`
  const refusal = current.refusal(connection.remote.host)
  if (refusal === undefined) connection.principal = current
  return refusal ?? current
}
