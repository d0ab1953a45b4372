import { javaHashCode } from '../../../protocol/bytes/java-hash.ts'
import { jumpHash } from '../../../protocol/bytes/jump-hash.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { Dialect } from '../../../protocol/model/dialect.ts'
import { grpcChecks } from './doctor-checks.ts'

/** How tools treat 5.x clients: like remoting clients, but with another hash from message group to queue. */
export const grpcDialect: Dialect = {
  name: 'grpc',
  title: '5.x',
  checks: grpcChecks,
  partitioner: {
    hashOf({ properties }) {
      const group = properties.get(PropertyName.SHARDING_KEY)
      return group === undefined ? undefined : javaHashCode(group)
    },
    queueOf: jumpHash,
  },
}
