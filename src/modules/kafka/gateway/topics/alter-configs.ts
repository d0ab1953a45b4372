import { MqError } from '../../../../base/errors.ts'
import { checkCompactable, enablesCompaction } from '../../../../broker/admin/compactable.ts'
import { topicChange } from '../../../../broker/admin/definitions.ts'
import { shownSettings, withLocalMark } from '../../../../broker/tables/tier/local-topics.ts'
import { ConfigType, isKeptIfOmitted, itemsOf } from '../../../../protocol/model/kafka-settings.ts'
import {
  type AuditItem,
  configText,
  groupSubject,
  type ItemResult,
  topicSubject,
} from '../audit/audit-items.ts'
import { type AnyHandler, defineHandler, type KafkaCaller } from '../call.ts'
import { defineApi } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import {
  array,
  bool,
  type Draft,
  int8,
  int16,
  int32,
  nullable,
  string,
  struct,
  type ValueOf,
} from '../codec/schema.ts'
import { requireGroup } from '../groups/group-access.ts'
import { changeGroupConfigs } from '../groups/group-configs.ts'
import { resultsOf } from '../item-results.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { type ErrorFields, Refusal } from '../refusal.ts'
import { ResourceType } from './describe-configs.ts'
import { checkChangeable, createTopicEditor, requireTopic, requireTopicPermission } from './each-item.ts'
import {
  asInvalidConfig,
  checkConfigsSupported,
  checkedConfig,
  checkedConfigs,
  configOf,
  ownConfigsOf,
  throwInvalidConfig,
} from './topic-configs.ts'

export const Operation = { SET: 0, DELETE: 1, APPEND: 2, SUBTRACT: 3 } as const

const change = struct({ name: string, operation: int8, value: nullable(string) })

const response = struct({
  throttleTimeMs: int32,
  resources: array(struct({ errorCode: int16, errorMessage: nullable(string), type: int8, name: string })),
})

/** Replaces all settings of a topic. */
export const AlterConfigs = defineApi({
  key: 33,
  name: 'AlterConfigs',
  versionMin: 0,
  versionMax: 2,
  flexibleSince: 2,
  request: struct({
    resources: array(
      struct({ type: int8, name: string, configs: array(struct({ name: string, value: nullable(string) })) }),
    ),
    validateOnly: bool,
  }),
  response,
})

export const IncrementalAlterConfigs = defineApi({
  key: 44,
  name: 'IncrementalAlterConfigs',
  versionMin: 0,
  versionMax: 1,
  flexibleSince: 1,
  request: struct({
    resources: array(struct({ type: int8, name: string, configs: array(change) })),
    validateOnly: bool,
  }),
  response,
})

type Response = Draft<ValueOf<typeof response>>
type Configs = ReadonlyMap<string, string>

interface Change {
  readonly name: string
  readonly value: string | null
  readonly operation?: number
}

interface Request<Config> {
  readonly resources: readonly {
    readonly type: number
    readonly name: string
    readonly configs: readonly Config[]
  }[]
  readonly validateOnly: boolean
}

export function alterConfigsHandlers(parts: GatewayParts): AnyHandler[] {
  const refuse = ({ resources }: Request<unknown>, error: ErrorFields): Response => ({
    resources: resources.map(({ name, type }) => ({ name, type, ...error })),
  })
  return [
    defineHandler({
      api: AlterConfigs,
      role: 'controller',
      permissions: 'perItem',
      audit: auditItemsOf,
      handle: (request, call) =>
        alter(parts, request, call, (configs, before) => {
          const kept = [...shownSettings(parts.broker.store, before)].filter(isKeptIfOmitted)
          return new Map([...kept, ...checkedConfigs(configs.filter(({ value }) => value !== null))])
        }),
      refuse,
    }),
    defineHandler({
      api: IncrementalAlterConfigs,
      role: 'controller',
      permissions: 'perItem',
      audit: auditItemsOf,
      handle: (request, call) =>
        alter(
          parts,
          request,
          call,
          (changes, before) => changedTopicConfigs(parts, before, changes),
          ({ name }) => name,
        ),
      refuse,
    }),
  ]
}

/** Applies config changes. @param nameOf omitted for AlterConfigs, which replaces all settings */
async function alter<Config extends Change>(
  parts: GatewayParts,
  { resources, validateOnly }: Request<Config>,
  caller: KafkaCaller,
  nextOf: (configs: readonly Config[], before: Configs) => Configs,
  nameOf?: (config: Config) => string,
): Promise<Response> {
  const put = createTopicEditor(parts, 'cluster')
  const alterOne = async ({ configs, name, type }: (typeof resources)[number]): Promise<undefined> => {
    if (type === ResourceType.GROUP) {
      const next = (before: Configs): Configs => changedGroupConfigs(nameOf ? before : new Map(), configs)
      await changeGroupConfigs(parts, requireGroup(caller, name, ['Update']), next, validateOnly)
      return
    }
    if (type !== ResourceType.TOPIC)
      throw new Refusal(
        ErrorCode.INVALID_REQUEST,
        'Kafka clients can change only the settings of topics and groups. For the broker, use ternmq broker config',
      )
    requireTopicPermission(caller, name, ['Update'])
    const topic = requireTopic(parts, name)
    checkChangeable(parts, topic.name)
    const [{ store }, named] = [parts.broker, nameOf && configs.map(nameOf)]
    const checked = (before: Configs): Configs => {
      const next = nextOf(configs, before)
      checkConfigsSupported(parts, next, before)
      asInvalidConfig(() => checkCompactable(parts.broker, topic.name, before, next))
      return withLocalMark(store, next, {
        before,
        named,
        seen: named ? before : shownSettings(store, before),
      })
    }
    const own = ownConfigsOf(parts, topic)
    const edit = topicChange(topic.name, (present) => ({ configs: checked(present.configs), named }))
    if (!validateOnly) await put(edit)?.catch(throwInvalidValue)
    else if (enablesCompaction(own, checked(own)) && store.isTiered)
      await parts.broker.definitions.checkOtherHistory(topic.name).catch(throwInvalidConfig)
  }
  const errors = await resultsOf(parts, resources, alterOne, { keyOf: ({ name }) => name })
  return { resources: resources.map(({ name, type }, index) => ({ name, type, ...errors[index] })) }
}

function throwInvalidValue(error: unknown): never {
  if (error instanceof MqError && error.kind === 'invalidParameter') throwInvalidConfig(error)
  throw error
}

function changedTopicConfigs(
  parts: GatewayParts,
  before: Configs,
  changes: readonly ValueOf<typeof change>[],
): Configs {
  const configs = new Map(before)
  for (const { name, operation, value } of changes) {
    const present = configOf(parts, configs, name)
    if (operation === Operation.DELETE) configs.delete(name)
    else if (operation === Operation.SET) configs.set(name, checkedConfig(name, value))
    else if (present.type !== ConfigType.LIST)
      throw new Refusal(ErrorCode.INVALID_CONFIG, `${name} is not a list: set or delete it`)
    else configs.set(name, checkedConfig(name, changedList(present.value, operation, value ?? '')))
  }
  return configs
}

function changedGroupConfigs(before: Configs, changes: readonly Change[]): Configs {
  const configs = new Map(before)
  for (const { name, operation = Operation.SET, value } of changes) {
    if (operation === Operation.DELETE) configs.delete(name)
    else if (operation === Operation.SET) configs.set(name, value?.trim() ?? '')
    else throw new Refusal(ErrorCode.INVALID_CONFIG, `${name} is not a list: set or delete it`)
  }
  return configs
}

function changedList(list: string, operation: number, value: string): string {
  const items = new Set(itemsOf(list))
  for (const item of itemsOf(value)) {
    if (operation === Operation.APPEND) items.add(item)
    else if (operation === Operation.SUBTRACT) items.delete(item)
    else throw new Refusal(ErrorCode.INVALID_REQUEST, `there is no operation ${operation}`)
  }
  items.delete('')
  return [...items].join(',')
}

const AUDIT_SIGNS: Readonly<Record<number, string>> = { [Operation.APPEND]: '+=', [Operation.SUBTRACT]: '-=' }

function auditSubjectsOf(type: number, name: string): string[] {
  if (type === ResourceType.GROUP) return [groupSubject(name)]
  return type === ResourceType.TOPIC ? [topicSubject(name)] : []
}

function auditItemsOf(
  { resources, validateOnly }: Request<Change>,
  response: { readonly resources?: readonly ItemResult[] | undefined },
): AuditItem[] {
  return (validateOnly ? [] : resources).map(({ configs, name, type }, index) => ({
    subjects: auditSubjectsOf(type, name),
    errorCode: response.resources?.[index]?.errorCode,
    details: configs.map(({ name, operation = Operation.SET, value }) =>
      configText({ name, value: operation === Operation.DELETE ? null : value }, AUDIT_SIGNS[operation]),
    ),
  }))
}
