import type { AccessControl } from '../../../access/access-control.ts'
import { Caller } from '../../../access/caller.ts'
import { topicAccess } from '../../../auth/accesses.ts'
import type { Request } from '../../../protocol/frame/request.ts'
import { ACCESS_KEY } from '../../../protocol/frame/signature.ts'
import type { Sources } from './sources.ts'

/** For responses about many topics: whether the sender of a request may see the keys and ids of one. */
export type ReadableTopics = (request: Request) => (topic: string) => boolean

/** The right is that of a query by key. The guard has checked the signature. */
export function readableTopics(access: AccessControl, sources: Sources): ReadableTopics {
  return (request) => {
    const source = { address: request.peer.address, ...sources.ofRequest(request) }
    const caller = new Caller(access, source, access.authority?.principal(request.text(ACCESS_KEY)))
    return (topic) => caller.mayDo(topicAccess(topic, ['Get', 'Sub']), true)
  }
}
