import { groupedBy } from '../../../../base/lists.ts'
import { type ClientRate, withClientRate } from '../../../../broker/tables/quotas/client-rates.ts'
import {
  featureOfQuotas,
  parseQuotaRules,
  type QuotaDirection,
} from '../../../../broker/tables/quotas/quota-rules.ts'
import { changeQuotas, QUOTAS_SETTING } from '../../../contract/quota-change.ts'
import { configText } from '../audit/audit-items.ts'
import { type AnyHandler, defineHandler } from '../call.ts'
import { defineApi, type RequestOf, type ResponseOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { array, bool, float64, int8, int32, nullable, string, struct } from '../codec/schema.ts'
import { resultsOf } from '../item-results.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { type ErrorFields, Refusal } from '../refusal.ts'
import {
  CHANGE_CALL_OPTIONS,
  DESCRIBE_ACTIONS,
  errorFields,
  invalidRequest,
  limitItems,
  localErrorOf,
  partlyAppliedErrorOf,
  READ_CALL_OPTIONS,
  requireCluster,
  withKafkaErrorCode,
} from './admin-call.ts'

const KAFKA_QUOTA_KEYS: Readonly<Record<QuotaDirection, string>> = {
  send: 'producer_byte_rate',
  pull: 'consumer_byte_rate',
}
const DIRECTIONS = ['send', 'pull'] as const
const ENTITY_TYPES = ['user', 'client-id', 'ip']
const MatchType = { EXACT: 0, DEFAULT: 1, ANY: 2 } as const

/** Maximum entries in one AlterClientQuotas request. Each entry parses and stores the whole `quotas` setting. */
const ENTRIES_MAX = 100

/** Valid user names in a quota rule. A final `*` would mean a prefix; a space or `;` would end the rule. */
const USER_NAME = /^[^\p{Cc}\s;]{1,128}(?<!\*)$/u

/** The entity that a quota applies to. A null name means the default entity. */
const entity = array(struct({ type: string, name: nullable(string) }))
const VERSIONS = { versionMin: 0, versionMax: 1, flexibleSince: 1 }

export const DescribeClientQuotas = defineApi({
  key: 48,
  name: 'DescribeClientQuotas',
  ...VERSIONS,
  request: struct({
    components: array(struct({ type: string, match: int8, name: nullable(string) })),
    isStrict: bool,
  }),
  response: struct({
    throttleTimeMs: int32,
    ...errorFields,
    entries: array(struct({ entity, values: array(struct({ key: string, value: float64 })) })),
  }),
})

export const AlterClientQuotas = defineApi({
  key: 49,
  name: 'AlterClientQuotas',
  ...VERSIONS,
  request: struct({
    entries: array(
      struct({ entity, changes: array(struct({ key: string, value: float64, isRemoved: bool })) }),
    ),
    validateOnly: bool,
  }),
  response: struct({ throttleTimeMs: int32, entries: array(struct({ ...errorFields, entity })) }),
})

type AlterQuotasRequest = RequestOf<typeof AlterClientQuotas>

/** Handles Kafka's user byte-rate quotas, stored as `send client:` and `pull client:` rules in `quotas`. */
export function quotaHandlers(parts: GatewayParts): AnyHandler[] {
  return [
    defineHandler({
      ...READ_CALL_OPTIONS,
      api: DescribeClientQuotas,
      handle: (request, call) => {
        requireCluster(parts, call, DESCRIBE_ACTIONS)
        return { entries: describeQuotas(quotasSettingOf(parts), request) }
      },
      refuse: (_, error) => error,
    }),
    defineHandler({
      ...CHANGE_CALL_OPTIONS,
      api: AlterClientQuotas,
      audit: ({ entries, validateOnly }, response) =>
        (validateOnly ? [] : entries.slice(0, ENTRIES_MAX)).map(({ changes, entity: [first] }, index) => ({
          subjects: first?.type === 'user' ? [`User:${first.name?.slice(0, 128) ?? '*'}`] : [],
          errorCode: localErrorOf(response.entries?.[index]),
          details: changes.map(({ isRemoved, key, value }) =>
            configText({ name: key, value: isRemoved ? null : String(value) }),
          ),
        })),
      handle: async (request, call) => {
        requireCluster(parts, call, ['Update'])
        if (!parts.server.config.mayChange(call.connection))
          throw new Refusal(
            ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
            'without users, quotas can only be changed on the machine of the broker',
          )
        const errors = await alterQuotas(parts, request)
        return { entries: request.entries.map(({ entity }, index) => ({ entity, ...errors[index] })) }
      },
      refuse: ({ entries }, error) => ({ entries: entries.map(({ entity }) => ({ entity, ...error })) }),
    }),
  ]
}

function quotasSettingOf({ server }: GatewayParts): string {
  return server.config.properties()[QUOTAS_SETTING] ?? ''
}

function describeQuotas(
  setting: string,
  { components, isStrict }: RequestOf<typeof DescribeClientQuotas>,
): ResponseOf<typeof DescribeClientQuotas>['entries'] {
  const types = new Set(components.map(({ type }) => type).filter((type) => ENTITY_TYPES.includes(type)))
  if (types.size < components.length || components.some(({ match }) => match < 0 || match > MatchType.ANY))
    throw invalidRequest(
      `a filter may have each of ${ENTITY_TYPES.join(', ')} once, with a match type from 0 to 2`,
    )
  if (isStrict && components.length === 0) return []
  const isWanted = (user: string | null): boolean =>
    components.every(
      ({ match, name, type }) =>
        type === 'user' && (match === MatchType.ANY || user === (match === MatchType.EXACT ? name : null)),
    )
  const rules = parseQuotaRules(setting).filter(
    ({ bytes, kind, name }) =>
      kind === 'client' && Number.isFinite(bytes) && (name === '*' || !name.endsWith('*')),
  )
  return [...groupedBy(rules, ({ name }) => name)].flatMap(([written, own]) => {
    const name = written === '*' ? null : written
    const values = own.map(({ bytes, direction }) => ({ key: KAFKA_QUOTA_KEYS[direction], value: bytes }))
    return isWanted(name) ? [{ entity: [{ type: 'user', name }], values }] : []
  })
}

async function alterQuotas(
  parts: GatewayParts,
  { entries, validateOnly }: AlterQuotasRequest,
): Promise<(ErrorFields | undefined)[]> {
  const { config, others } = parts.server
  const { catalogue } = parts.broker
  limitItems(entries, ENTRIES_MAX)
  const applied: ClientRate[] = []
  const errors = await resultsOf(parts, entries, async (entry): Promise<undefined> => {
    const rates = ratesOf(entry)
    const setting = rates.reduce(withClientRate, quotasSettingOf(parts))
    withKafkaErrorCode(ErrorCode.INVALID_REQUEST, () => parseQuotaRules(setting))
    const feature = featureOfQuotas(setting)
    if (feature && !parts.broker.store.features.allows(feature))
      throw new Refusal(
        ErrorCode.UNSUPPORTED_VERSION,
        `${KAFKA_QUOTA_KEYS.pull} needs feature level ${feature.level}. Run: ternmq cluster upgrade`,
      )
    if (validateOnly) return
    await changeQuotas(catalogue, config, (before) => rates.reduce(withClientRate, before))
    for (const rate of rates) applied.push(rate)
  })
  if (applied.length === 0 || catalogue.isJoined) return errors
  const missed = await others.changeSetting(QUOTAS_SETTING, (before) =>
    applied.reduce(withClientRate, before),
  )
  return errors.map((error) => error ?? partlyAppliedErrorOf(missed))
}

function ratesOf({
  changes,
  entity: [user, ...others],
}: AlterQuotasRequest['entries'][number]): ClientRate[] {
  if (user?.type !== 'user' || others.length > 0)
    throw invalidRequest(
      'TernMQ has quotas for users, but none for client ids or for the connections of an address',
    )
  if (user.name !== null && !USER_NAME.test(user.name))
    throw invalidRequest(
      'the user name of a quota must have 1 to 128 characters, without spaces, semicolons or a final star',
    )
  if (new Set(changes.map(({ key }) => key)).size < changes.length)
    throw invalidRequest('the request changes a quota twice')
  return changes.map(({ isRemoved, key, value }) => {
    const direction = DIRECTIONS.find((each) => KAFKA_QUOTA_KEYS[each] === key)
    if (!direction)
      throw invalidRequest(
        `the quota must be ${KAFKA_QUOTA_KEYS.send} or ${KAFKA_QUOTA_KEYS.pull}, got ${key.slice(0, 60)}`,
      )
    if (!isRemoved && !(Number.isSafeInteger(value) && value > 0))
      throw invalidRequest(`${key} must be an integer from 1 to ${Number.MAX_SAFE_INTEGER}, got ${value}`)
    return { direction, name: user.name ?? '*', bytes: isRemoved ? Number.POSITIVE_INFINITY : value }
  })
}
