// Builds the subject and details of audit log entries, only from listed fields, so that no secret or body leaks.

import { type Access, decodeAcl, policyText } from '../../../../auth/policy.ts'
import type { AuditEntry } from '../../../../protocol/body/audit-entries.ts'
import { parseJavaProperties } from '../../../../protocol/bytes/java-properties.ts'
import type { Response } from '../../../../protocol/frame/request.ts'
import { CLOSED_COUNT, DELETED_COUNT, RequestCode } from '../../../../protocol/frame/request-code.ts'
import { JsonFields, REQUEST_BODY } from '../../../../protocol/json/json-fields.ts'
import { PullSysFlag } from '../../../../protocol/message/sys-flag.ts'

type Fields = Readonly<Record<string, string>>

const HIDDEN = '***'

/** The request fields that name an entry's subject, each with its prefix in the audit log. */
const SUBJECT_FIELDS = Object.entries({
  topic: 'Topic:',
  username: 'User:',
  subject: '',
  accessKey: 'Account:',
  brokerName: 'Broker:',
  name: 'Member:',
  session: 'Session:',
  topicName: 'Mqtt:',
  topicFilter: 'Mqtt:',
  vhost: 'Vhost:',
  exchange: 'Exchange:',
  queue: 'Queue:',
  copyOf: 'CopyOf:',
})

/** The header and JSON body fields whose values appear in the audit log. */
const SHOWN_FIELDS = [
  ...['readQueueNums', 'writeQueueNums', 'perm', 'order', 'attributes', 'force'],
  ...['queueId', 'queueOffset', 'offset', 'commitOffset', 'timestamp', 'id', 'msgId', 'key', 'namespace'],
  ...['srcGroup', 'destGroup', 'readable', 'cleanOffset'],
  ...['clientId', 'clientAddr', 'mode', 'popShareQueueNum'],
  ...['consumeEnable', 'consumeBroadcastEnable', 'consumeMessageOrderly', 'retryMaxTimes', 'retryQueueNums'],
  ...['isForced', 'slaveAddress', 'successor', 'userType', 'userStatus', 'resource', 'policyType'],
  ...['admin', 'whiteRemoteAddress', 'defaultTopicPerm', 'defaultGroupPerm', 'topicPerms', 'groupPerms'],
  ...['roles', 'isExternal', 'qos', 'retain'],
  ...['type', 'queueType', 'kind', 'destination', 'bindingKey', 'arguments'],
  ...['toQueue', 'toExchange', 'toVhost', 'cause', 'origin', 'fromMs', 'toMs'],
  ...['clients', 'access', 'filter', 'prune'],
]

const OPERATION_FIELDS = ['name', 'machine', 'replicas', 'members', 'undo', 'allowReorder', 'acceptLoss']

/** Secret fields. The audit log shows only that they are present. */
const SECRET_FIELDS = ['password', 'secretKey']

/** The parts of a request that the audit log keeps until the response is known. */
export interface RequestSnapshot {
  readonly code: number
  readonly fields: Fields
  /** The request body. Empty if it is large, or contains messages. */
  readonly body: Buffer
}

/** A resource that a request concerns. */
export type NamedResource = Pick<Access, 'resource'>

/** The topic and the group in the response to TERN_UNDO_OFFSET_CHANGE. */
export function undoneResources({ extFields: { group, topic } = {} }: Response): NamedResource[] {
  if (group === undefined || topic === undefined) return []
  return [{ resource: { type: 'Topic', name: topic } }, { resource: { type: 'Group', name: group } }]
}

/** Formats an audit entry's subject, such as `Topic:orders Group:billing`. */
export function subjectText({ fields }: RequestSnapshot, accesses: readonly NamedResource[]): string {
  const named = accesses
    .filter(({ resource }) => resource.type !== 'Cluster')
    .map(({ resource }) => `${resource.type}:${resource.name}`)
  // Also take resource names from the request's fields, because a retry topic's permission names only its group.
  const ofFields = SUBJECT_FIELDS.flatMap(([name, type]) => (fields[name] ? [type + fields[name]] : []))
  return [...new Set([...(fields.b ? [`Topic:${fields.b}`] : []), ...ofFields, ...named])].join(' ')
}

export function headerDetails({ code, fields }: RequestSnapshot): string[] {
  // A pull has the field `commitOffset` even if it commits nothing.
  const isPull = code === RequestCode.PULL_MESSAGE || code === RequestCode.LITE_PULL_MESSAGE
  const commits = !isPull || (Number(fields.sysFlag) & PullSysFlag.COMMIT_OFFSET) !== 0
  return fieldDetails(commits ? fields : { ...fields, commitOffset: undefined })
}

/** Returns audit details on how many items a change has deleted or closed. */
export function resultDetails(
  { body, extFields = {} }: Response,
  deletedField: string | undefined,
): string[] {
  if (deletedField === undefined || !body) return fieldDetails(extFields, [CLOSED_COUNT, DELETED_COUNT])
  return fieldDetails({ [DELETED_COUNT]: JSON.parse(String(body))[deletedField] }, [DELETED_COUNT])
}

/** Hides the message key or id in an audit entry if the reader may not read the message's topic. */
export function withoutKeys(entry: AuditEntry, isReadable: (topic: string) => boolean): AuditEntry {
  // A key can contain spaces, so hide everything after it.
  const details = entry.details.replace(/(^| )(key|msgId)=.*/s, `$1$2=${HIDDEN}`)
  if (details === entry.details) return entry
  const topics = entry.subject.split(' ').flatMap((word) => /^Topic:(.*)/s.exec(word)?.[1] ?? [])
  return topics.every(isReadable) ? entry : { ...entry, details }
}

function fieldDetails(fields: Readonly<Record<string, unknown>>, shown = SHOWN_FIELDS): string[] {
  const isPlain = (name: string): boolean =>
    fields[name] !== undefined &&
    fields[name] !== '' &&
    (typeof fields[name] !== 'object' || name === 'roles')
  return [
    ...shown.filter(isPlain).map((name) => `${name}=${fields[name]}`),
    ...SECRET_FIELDS.filter(isPlain).map((name) => `${name}=${HIDDEN}`),
  ]
}

/**
 * @param showsSetting whether the value of a setting may be shown
 * @throws MqError if the body is not valid
 */
export function bodyDetails(
  { body, code }: RequestSnapshot,
  showsSetting: (name: string) => boolean,
): string[] {
  if (body.length === 0) return []
  switch (code) {
    case RequestCode.UPDATE_BROKER_CONFIG:
    case RequestCode.UPDATE_NAMESRV_CONFIG:
      return propertyDetails(body, (name, value) => showsSetting(name) || /^(true|false)$/.test(value))
    case RequestCode.UPDATE_COLD_DATA_FLOW_CTR_CONFIG:
      return propertyDetails(body, () => true)
    case RequestCode.REMOVE_COLD_DATA_FLOW_CTR_CONFIG:
      return [`group=${body}`]
    case RequestCode.AUTH_CREATE_ACL:
    case RequestCode.AUTH_UPDATE_ACL: {
      const { policies, subject } = decodeAcl(body, '')
      const texts = [...policies].flatMap(([type, entries]) => entries.map((each) => policyText(type, each)))
      return [`${subject}: ${texts.join('; ')}`.replace(/^: /, '')]
    }
    case RequestCode.AUTH_CREATE_USER:
    case RequestCode.AUTH_UPDATE_USER:
    case RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP:
    case RequestCode.SET_MESSAGE_REQUEST_MODE: {
      const json = JsonFields.ofLimitedBody(body, 'body', REQUEST_BODY)
      return fieldDetails(
        Object.fromEntries([...SHOWN_FIELDS, ...SECRET_FIELDS].map((name) => [name, json.raw(name)])),
      )
    }
    case RequestCode.TERN_START_OPERATION: {
      const json = JsonFields.ofLimitedBody(body, 'body', REQUEST_BODY)
      return fieldDetails(
        Object.fromEntries(OPERATION_FIELDS.map((name) => [name, json.raw(name)])),
        OPERATION_FIELDS,
      )
    }
    default:
      return []
  }
}

function propertyDetails(body: Buffer, shows: (name: string, value: string) => boolean): string[] {
  const properties = [...parseJavaProperties(body.toString())]
  return properties.map(([name, value]) => `${name}=${shows(name, value) ? value : HIDDEN}`)
}
