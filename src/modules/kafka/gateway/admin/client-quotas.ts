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
  CHANGE,
  DESCRIBING,
  errorFields,
  invalid,
  limitItems,
  localErrorOf,
  missOf,
  QUESTION,
  refusingWith,
  requireCluster,
} from './admin-call.ts'

const KEYS: Readonly<Record<QuotaDirection, string>> = {
  send: 'producer_byte_rate',
  pull: 'consumer_byte_rate',
}
const DIRECTIONS = ['send', 'pull'] as const
const ENTITY_TYPES = ['user', 'client-id', 'ip']
const Match = { EXACT: 0, DEFAULT: 1, ANY: 2 } as const

/** Each entry parses and stores the whole setting. */
const ENTRIES_MAX = 100

/** Other names would be a prefix, or would end the rule. */
const USER_NAME = /^[^\p{Cc}\s;]{1,128}(?<!\*)$/u

/** A name of null is the default. */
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

type Alteration = RequestOf<typeof AlterClientQuotas>

/** The byte rates of Kafka's users are the rules `send client:` and `pull client:` of the setting `quotas`. */
export function quotaHandlers(parts: GatewayParts): AnyHandler[] {
  return [
    defineHandler({
      ...QUESTION,
      api: DescribeClientQuotas,
      handle: (request, call) => {
        requireCluster(parts, call, DESCRIBING)
        return { entries: describe(settingOf(parts), request) }
      },
      refuse: (_, error) => error,
    }),
    defineHandler({
      ...CHANGE,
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
        const errors = await alter(parts, request)
        return { entries: request.entries.map(({ entity }, index) => ({ entity, ...errors[index] })) }
      },
      refuse: ({ entries }, error) => ({ entries: entries.map(({ entity }) => ({ entity, ...error })) }),
    }),
  ]
}

function settingOf({ server }: GatewayParts): string {
  return server.config.properties()[QUOTAS_SETTING] ?? ''
}

function describe(
  setting: string,
  { components, isStrict }: RequestOf<typeof DescribeClientQuotas>,
): ResponseOf<typeof DescribeClientQuotas>['entries'] {
  const types = new Set(components.map(({ type }) => type).filter((type) => ENTITY_TYPES.includes(type)))
  if (types.size < components.length || components.some(({ match }) => match < 0 || match > Match.ANY))
    throw invalid(`a filter may have each of ${ENTITY_TYPES.join(', ')} once, with a match type from 0 to 2`)
  if (isStrict && components.length === 0) return []
  const isWanted = (user: string | null): boolean =>
    components.every(
      ({ match, name, type }) =>
        type === 'user' && (match === Match.ANY || user === (match === Match.EXACT ? name : null)),
    )
  const rules = parseQuotaRules(setting).filter(
    ({ bytes, kind, name }) =>
      kind === 'client' && Number.isFinite(bytes) && (name === '*' || !name.endsWith('*')),
  )
  return [...groupedBy(rules, ({ name }) => name)].flatMap(([written, own]) => {
    const name = written === '*' ? null : written
    const values = own.map(({ bytes, direction }) => ({ key: KEYS[direction], value: bytes }))
    return isWanted(name) ? [{ entity: [{ type: 'user', name }], values }] : []
  })
}

async function alter(
  parts: GatewayParts,
  { entries, validateOnly }: Alteration,
): Promise<(ErrorFields | undefined)[]> {
  const { config, others } = parts.server
  const { catalogue } = parts.broker
  limitItems(entries, ENTRIES_MAX)
  const applied: ClientRate[] = []
  const errors = await resultsOf(parts, entries, async (entry): Promise<undefined> => {
    const rates = ratesOf(entry)
    const setting = rates.reduce(withClientRate, settingOf(parts))
    refusingWith(ErrorCode.INVALID_REQUEST, () => parseQuotaRules(setting))
    const feature = featureOfQuotas(setting)
    if (feature && !parts.broker.store.features.allows(feature))
      throw new Refusal(
        ErrorCode.UNSUPPORTED_VERSION,
        `${KEYS.pull} needs feature level ${feature.level}. Run: ternmq cluster upgrade`,
      )
    if (validateOnly) return
    await changeQuotas(catalogue, config, (before) => rates.reduce(withClientRate, before))
    for (const rate of rates) applied.push(rate)
  })
  if (applied.length === 0 || catalogue.isJoined) return errors
  const missed = await others.changeSetting(QUOTAS_SETTING, (before) =>
    applied.reduce(withClientRate, before),
  )
  return errors.map((error) => error ?? missOf(missed))
}

function ratesOf({ changes, entity: [user, ...others] }: Alteration['entries'][number]): ClientRate[] {
  if (user?.type !== 'user' || others.length > 0)
    throw invalid('TernMQ has quotas for users, but none for client ids or for the connections of an address')
  if (user.name !== null && !USER_NAME.test(user.name))
    throw invalid(
      'the user name of a quota must have 1 to 128 characters, without spaces, semicolons or a final star',
    )
  if (new Set(changes.map(({ key }) => key)).size < changes.length)
    throw invalid('the request changes a quota twice')
  return changes.map(({ isRemoved, key, value }) => {
    const direction = DIRECTIONS.find((each) => KEYS[each] === key)
    if (!direction) throw invalid(`the quota must be ${KEYS.send} or ${KEYS.pull}, got ${key.slice(0, 60)}`)
    if (!isRemoved && !(Number.isSafeInteger(value) && value > 0))
      throw invalid(`${key} must be an integer from 1 to ${Number.MAX_SAFE_INTEGER}, got ${value}`)
    return { direction, name: user.name ?? '*', bytes: isRemoved ? Number.POSITIVE_INFINITY : value }
  })
}
