import { javaHashCode } from '../../../protocol/bytes/java-hash.ts'
import { jumpHash } from '../../../protocol/bytes/jump-hash.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { Dialect } from '../../../protocol/model/dialect.ts'
import { grpcChecks } from './doctor-checks.ts'

/** The 5.x clients have RocketMQ's names, messages and attributes, but another queue for a message group. */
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
