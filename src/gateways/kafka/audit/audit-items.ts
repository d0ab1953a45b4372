// What the audit log notes of changes and of failed logins. The results of a response are in the order of its request.
import type { AnyApi, Api } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { Draft } from '../codec/schema.ts'
import { DeleteGroups } from '../groups/group-admin.ts'
import { OffsetCommit, OffsetDelete } from '../groups/offset-commit.ts'
import { storedGroupOf, storedTopicOf } from '../names.ts'
import { SaslAuthenticate } from '../sasl/sasl-api.ts'
import { AlterConfigs, IncrementalAlterConfigs, Operation } from '../topics/alter-configs.ts'
import { CreatePartitions, CreateTopics } from '../topics/create-topics.ts'
import { DeleteRecords } from '../topics/delete-records.ts'
import { DeleteTopics } from '../topics/delete-topics.ts'
import { ResourceType } from '../topics/describe-configs.ts'

/** A part of a call, with its outcome. */
export interface AuditItem {
  /** `Topic:orders`, with the stored name. */
  readonly subjects: readonly string[]
  readonly errorCode: number | undefined
  /** Shown only after a success: a value that is refused may be a secret. */
  readonly details?: readonly string[]
}

/** How a call is logged. */
export interface AuditRule {
  /** `messages`: repeats are counted in one entry. */
  readonly kind: 'changes' | 'messages'
  itemsOf(request: unknown, response: unknown, clientId: string): readonly AuditItem[]
}

interface Result {
  readonly errorCode?: number | undefined
}

interface TopicResult {
  readonly name?: string | undefined
  readonly partitions?: readonly Result[] | undefined
}

interface Config {
  readonly name: string
  readonly value: string | null
  readonly operation?: number
}

interface Alteration {
  readonly resources: readonly {
    readonly type: number
    readonly name: string
    readonly configs: readonly Config[]
  }[]
  readonly validateOnly: boolean
}

const SIGNS: Readonly<Record<number, string>> = { [Operation.APPEND]: '+=', [Operation.SUBTRACT]: '-=' }

/** Kafka's tools have the default client id of Java's admin client. Other commits are the work of applications. */
const TOOL_PREFIX = 'adminclient-'

export const auditRules: ReadonlyMap<AnyApi, AuditRule> = new Map([
  rule(CreateTopics, ({ topics, validateOnly }, response) =>
    (validateOnly ? [] : topics).map(({ configs, name, partitionCount }, index) => ({
      subjects: [topicOf(name)],
      errorCode: response.topics?.[index]?.errorCode,
      details: [...(partitionCount > 0 ? [`partitions=${partitionCount}`] : []), ...configs.map(configText)],
    })),
  ),
  rule(CreatePartitions, ({ topics, validateOnly }, response) =>
    (validateOnly ? [] : topics).map(({ count, name }, index) => ({
      subjects: [topicOf(name)],
      errorCode: response.topics?.[index]?.errorCode,
      details: [`partitions=${count}`],
    })),
  ),
  rule(DeleteTopics, (_, { topics = [] }) =>
    topics.map(({ errorCode, name }) => ({ subjects: name ? [topicOf(name)] : [], errorCode })),
  ),
  rule(DeleteRecords, ({ topics }, response) =>
    topics.map(({ name, partitions }, index) => ({
      subjects: [topicOf(name)],
      errorCode: errorIn(response.topics?.[index]),
      details: [offsetsText(partitions)],
    })),
  ),
  rule(SaslAuthenticate, (_, { errorCode }) => (errorCode ? [{ subjects: [], errorCode }] : [])),
  rule(AlterConfigs, alteredItems),
  rule(IncrementalAlterConfigs, alteredItems),
  rule(DeleteGroups, (_, { results = [] }) =>
    results.map(({ errorCode, groupId = '' }) => ({ subjects: [groupOf(groupId)], errorCode })),
  ),
  rule(OffsetDelete, ({ groupId, topics }, response) =>
    topics.map(({ name, partitions }, index) => ({
      subjects: [topicOf(name), groupOf(groupId)],
      errorCode: response.errorCode || errorIn(response.topics?.[index]),
      details: [`partitions=${partitions.map(({ partition }) => partition).join()}`],
    })),
  ),
  rule(
    OffsetCommit,
    ({ groupId, topics }, response, clientId) =>
      (clientId.startsWith(TOOL_PREFIX) ? topics : []).map(({ name, partitions }, index) => ({
        subjects: [topicOf(name), groupOf(groupId)],
        errorCode: errorIn(response.topics?.[index]),
        details: [offsetsText(partitions)],
      })),
    'messages',
  ),
])

function rule<Request, Response>(
  api: Api<Request, Response>,
  itemsOf: NoInfer<(request: Request, response: Draft<Response>, clientId: string) => readonly AuditItem[]>,
  kind: AuditRule['kind'] = 'changes',
): [AnyApi, AuditRule] {
  return [api, { kind, itemsOf: itemsOf as AuditRule['itemsOf'] }]
}

function alteredItems(
  { resources, validateOnly }: Alteration,
  response: { readonly resources?: readonly Result[] | undefined },
): AuditItem[] {
  return (validateOnly ? [] : resources).map(({ configs, name, type }, index) => ({
    subjects: type === ResourceType.TOPIC ? [topicOf(name)] : [],
    errorCode: response.resources?.[index]?.errorCode,
    details: configs.map(configText),
  }))
}

function configText({ name, operation = Operation.SET, value }: Config): string {
  return value === null || operation === Operation.DELETE
    ? `-${name}`
    : name + (SIGNS[operation] ?? '=') + value
}

function offsetsText(partitions: readonly { readonly partition: number; readonly offset: number }[]): string {
  return `offsets=${partitions.map(({ offset, partition }) => `${partition}:${offset}`).join()}`
}

/** A topic of which one partition has changed counts as changed. */
function errorIn({ partitions = [] }: TopicResult = {}): number | undefined {
  return partitions.every(({ errorCode }) => errorCode) ? partitions[0]?.errorCode : ErrorCode.NONE
}

function topicOf(name: string): string {
  return `Topic:${storedTopicOf(name) ?? '?'}`
}

function groupOf(groupId: string): string {
  return `Group:${storedGroupOf(groupId) ?? '?'}`
}
