import { type AnyHandler, defineHandler } from './call.ts'
import { needsTopicIds } from './client-kinds.ts'
import { type AnyApi, API_VERSIONS_KEY, defineApi, type ResponseOf } from './codec/api.ts'
import { ErrorCode } from './codec/error-code.ts'
import { array, int16, int32, since, string, struct } from './codec/schema.ts'
import type { KafkaConnection } from './kafka-connection.ts'
import type { GatewayParts } from './kafka-parts.ts'

/** Kafka's rule for the name and the version of a client's library. */
const SOFTWARE_TEXT = /^[a-zA-Z\d][a-zA-Z\d.-]{0,99}$/

export const ApiVersions = defineApi({
  key: API_VERSIONS_KEY,
  name: 'ApiVersions',
  versionMin: 0,
  versionMax: 4,
  flexibleSince: 3,
  request: struct({ softwareName: since(3, string), softwareVersion: since(3, string) }),
  response: struct({
    errorCode: int16,
    apiKeys: array(struct({ key: int16, versionMin: int16, versionMax: int16 })),
    throttleTimeMs: since(1, int32),
  }),
})

/** Creates the ApiVersions handler, which lists the version ranges of `others` and of ApiVersions itself. */
export function apiVersionsHandler({ broker }: GatewayParts, others: readonly AnyApi[]): AnyHandler {
  const apis: AnyApi[] = [ApiVersions, ...others.filter(({ isUnlisted }) => !isUnlisted)].sort(
    (a, b) => a.key - b.key,
  )
  const versionMaxOf = (api: AnyApi, connection: KafkaConnection): number => {
    if (broker.topics.ids.areShared) return api.versionMax
    const lowered = needsTopicIds(connection) ? api.versionMaxWithoutIds : undefined
    return lowered ?? api.versionMaxByName ?? api.versionMax
  }
  const listFor = (connection: KafkaConnection): ResponseOf<typeof ApiVersions>['apiKeys'] =>
    apis.map((api) => ({
      key: api.key,
      versionMin: api.listedVersionMin ?? api.versionMin,
      versionMax: versionMaxOf(api, connection),
    }))
  return defineHandler({
    api: ApiVersions,
    role: 'any',
    permissions: 'none',
    audit: 'none',
    skipsBarrier: true,
    handle: ({ softwareName: name, softwareVersion: version }, { connection }) => {
      if (SOFTWARE_TEXT.test(name) && SOFTWARE_TEXT.test(version)) connection.software = { name, version }
      return { errorCode: ErrorCode.NONE, apiKeys: listFor(connection) }
    },
    refuse: (_, { errorCode }, { connection }) => ({ errorCode, apiKeys: listFor(connection) }),
  })
}
