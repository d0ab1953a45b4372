import { testAccess } from '../../../../access/test-kit/test-access.ts'
import type { Peer } from '../../../../base/peer.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { type HandlersByCode, Request, type Response } from '../../../../protocol/frame/request.ts'
import { SenderPermissions } from '../guard/sender-permissions.ts'
import { SourceAddresses } from '../guard/source-addresses.ts'

/**
 * Calls a handler of a family as the dispatcher does.
 * @throws errors of the handler
 */
export async function ask(
  family: HandlersByCode,
  code: number,
  parts: {
    fields?: Readonly<Record<string, string>>
    body?: Buffer | string
    peer?: Peer
    version?: number
  } = {},
): Promise<Response> {
  const handler = family[code]
  if (!handler) throw new Error(`no handler for code ${code}`)
  const { body = '', fields = {}, peer = { id: 9, address: '127.0.0.1:50000' }, version = 479 } = parts
  const header = { code, language: 0, version, opaque: 1, flag: 0, remark: undefined }
  return handler(new Request({ ...header, extFields: fields, body: Buffer.from(body) }, peer))
}

/** Returns the body of a response. Fails if it has none. */
export function bodyOf(reply: Response): Buffer {
  if (!reply.body) throw new Error(`the response with code ${reply.code} has no body`)
  return reply.body
}

/** The senders of a broker without users. */
export function anySenders(broker: Broker): SenderPermissions {
  return new SenderPermissions({
    access: testAccess(broker),
    sources: new SourceAddresses(undefined),
    clusterName: broker.settings.brokerClusterName,
  })
}
