import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { JsonFields } from '../../protocol/json/json-fields.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { objectsOf } from '../cluster-file/acl-file.ts'

/** A user or its permissions, read from one broker to be copied to another. */
export interface CopiedEntry {
  readonly fields: JsonFields
  readonly lacksSecret: boolean
}

/** Fetches a user's secret. TernMQ omits secrets from user lists, but may return one for a single user. */
export async function withSecret(
  cluster: Cluster,
  address: string,
  listed: JsonFields,
): Promise<CopiedEntry> {
  if (listed.has('password') || listed.has('isExternal')) return { fields: listed, lacksSecret: false }
  const username = listed.text('username', '')
  const { body } = await cluster.broker(address, RequestCode.AUTH_GET_USER, { username })
  const [fields = listed] = objectsOf(body, 'users')
  return { fields, lacksSecret: !fields.has('password') }
}
