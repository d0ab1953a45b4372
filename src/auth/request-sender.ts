import type { Peer } from '../base/peer.ts'
import { ACCESS_KEY, LOGIN_CHECK, SECURITY_TOKEN } from '../protocol/frame/signature.ts'
import type { Authority } from './authority.ts'
import { hasJwtForm } from './identity.ts'
import { certifiedUserOf } from './login.ts'
import type { Principal } from './principal.ts'
import { isTicket } from './tokens.ts'

interface HeaderFields {
  optionalText(name: string): string | undefined
}

/**
 * Returns the user that a remoting request claims to come from: by its token, its ticket, its access key or the
 * certificate of its connection. The claim is proven only after the guard has accepted the request.
 */
export function senderOf(
  authority: Authority | undefined,
  header: HeaderFields,
  peer: Pick<Peer, 'tls'>,
): Principal | undefined {
  if (!authority) return undefined
  const { tokens } = authority
  const token = header.optionalText(SECURITY_TOKEN)
  if (token !== undefined && tokens) {
    if (isTicket(token)) return tokens.holderOfTicket(token)
    const user = tokens.verified(token, peer)
    // Nobody has checked the access key beside a token, so it must not count even if the token no longer does.
    if (user || (tokens.hasIssuers && hasJwtForm(token))) return user
  }
  const accessKey = header.optionalText(ACCESS_KEY)
  if (accessKey !== undefined) return authority.principal(accessKey)
  // A tool with a certificate must still find out that the people who use it need a login.
  return header.optionalText(LOGIN_CHECK) === undefined ? certifiedUserOf(authority, peer.tls) : undefined
}
