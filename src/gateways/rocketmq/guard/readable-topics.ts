import { topicAccess } from '../../../auth/accesses.ts'
import type { Authority } from '../../../auth/authority.ts'
import type { Request } from '../../../protocol/frame/request.ts'
import { ACCESS_KEY } from '../../../protocol/frame/signature.ts'
import type { Sources } from './sources.ts'

/** For responses about many topics: whether the sender of a request may see the keys and ids of one. */
export type ReadableTopics = (request: Request) => (topic: string) => boolean

/**
 * The right is that of a query by key. The guard has checked the signature.
 * @param authority undefined without authentication
 */
export function readableTopics(authority: Authority | undefined, sources: Sources): ReadableTopics {
  if (!authority) return () => () => true
  return (request) => {
    const principal = authority.principal(request.text(ACCESS_KEY))
    const { claimed, ip } = sources.ofRequest(request)
    return (topic) =>
      [ip, claimed ?? ip].every((address) => principal?.mayDo(topicAccess(topic, ['Get', 'Sub']), address))
  }
}
