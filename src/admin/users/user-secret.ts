import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { JsonFields } from '../../protocol/json/json-fields.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { objectsOf } from '../cluster-file/acl-file.ts'

/** A user or its permissions, for another broker. */
export interface Copied {
  readonly fields: JsonFields
  readonly lacksSecret: boolean
}

/** TernMQ has no secrets in its list of users. It may return one with a single user. */
export async function withSecret(cluster: Cluster, address: string, listed: JsonFields): Promise<Copied> {
  if (listed.has('password')) return { fields: listed, lacksSecret: false }
  const username = listed.text('username', '')
  const { body } = await cluster.broker(address, RequestCode.AUTH_GET_USER, { username })
  const [fields = listed] = objectsOf(body, 'users')
  return { fields, lacksSecret: !fields.has('password') }
}
