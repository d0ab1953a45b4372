// Subject and details of an entry. They have only the values that are named here, so no secret and no body.

import { type Access, decodeAcl, policyText } from '../../../../auth/policy.ts'
import type { AuditEntry } from '../../../../protocol/body/audit-entries.ts'
import { parseJavaProperties } from '../../../../protocol/bytes/java-properties.ts'
import type { Response } from '../../../../protocol/frame/request.ts'
import { CLOSED_COUNT, DELETED_COUNT, RequestCode } from '../../../../protocol/frame/request-code.ts'
import { JsonFields, REQUEST_BODY } from '../../../../protocol/json/json-fields.ts'
import { PullSysFlag } from '../../../../protocol/message/sys-flag.ts'

type Fields = Readonly<Record<string, string>>

const HIDDEN = '***'

/** Fields that name what a request is about, with their type. */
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

/** Fields of headers and of JSON bodies whose values are shown. */
const SHOWN = [
  ...['readQueueNums', 'writeQueueNums', 'perm', 'order', 'attributes', 'force'],
  ...['queueId', 'queueOffset', 'offset', 'commitOffset', 'timestamp', 'id', 'msgId', 'key', 'namespace'],
  ...['srcGroup', 'destGroup', 'readable', 'cleanOffset'],
  ...['clientId', 'clientAddr', 'mode', 'popShareQueueNum'],
  ...['consumeEnable', 'consumeBroadcastEnable', 'consumeMessageOrderly', 'retryMaxTimes', 'retryQueueNums'],
  ...['isForced', 'slaveAddress', 'successor', 'userType', 'userStatus', 'resource', 'policyType'],
  ...['admin', 'whiteRemoteAddress', 'defaultTopicPerm', 'defaultGroupPerm', 'topicPerms', 'groupPerms'],
  ...['qos', 'retain'],
  ...['type', 'queueType', 'kind', 'destination', 'bindingKey', 'arguments'],
  ...['clients', 'access', 'filter', 'prune'],
]

const OF_OPERATIONS = ['name', 'machine', 'replicas', 'members', 'undo', 'allowReorder', 'acceptLoss']

/** Only their presence is shown. */
const SECRET = ['password', 'secretKey']

/** A request as the audit log keeps it until it has its response. */
export interface SeenRequest {
  readonly code: number
  readonly fields: Fields
  /** Empty if it is large, or has messages. */
  readonly body: Buffer
}

/** Something that a request is about. */
export type Named = Pick<Access, 'resource'>

/** The topic and the group in the response to TERN_UNDO_OFFSET_CHANGE. */
export function undoneBy({ extFields: { group, topic } = {} }: Response): Named[] {
  if (group === undefined || topic === undefined) return []
  return [{ resource: { type: 'Topic', name: topic } }, { resource: { type: 'Group', name: group } }]
}

/** `Topic:orders Group:billing` */
export function subjectText({ fields }: SeenRequest, accesses: readonly Named[]): string {
  const named = accesses
    .filter(({ resource }) => resource.type !== 'Cluster')
    .map(({ resource }) => `${resource.type}:${resource.name}`)
  // the right to a retry topic is that to its group
  const ofFields = SUBJECT_FIELDS.flatMap(([name, type]) => (fields[name] ? [type + fields[name]] : []))
  return [...new Set([...(fields.b ? [`Topic:${fields.b}`] : []), ...ofFields, ...named])].join(' ')
}

export function headerDetails({ code, fields }: SeenRequest): string[] {
  // a pull has this field also if it commits nothing
  const isPull = code === RequestCode.PULL_MESSAGE || code === RequestCode.LITE_PULL_MESSAGE
  const commits = !isPull || (Number(fields.sysFlag) & PullSysFlag.COMMIT_OFFSET) !== 0
  return fieldDetails(commits ? fields : { ...fields, commitOffset: undefined })
}

/** How much a change has removed. */
export function resultDetails(
  { body, extFields = {} }: Response,
  deletedField: string | undefined,
): string[] {
  if (deletedField === undefined || !body) return fieldDetails(extFields, [CLOSED_COUNT, DELETED_COUNT])
  return fieldDetails({ [DELETED_COUNT]: JSON.parse(String(body))[deletedField] }, [DELETED_COUNT])
}

/** The entry for a reader: without the key or id of a message whose topic it may not read. */
export function withoutKeys(entry: AuditEntry, isReadable: (topic: string) => boolean): AuditEntry {
  // a key can contain spaces, so all that follows it is left out
  const details = entry.details.replace(/(^| )(key|msgId)=.*/s, `$1$2=${HIDDEN}`)
  if (details === entry.details) return entry
  const topics = entry.subject.split(' ').flatMap((word) => /^Topic:(.*)/s.exec(word)?.[1] ?? [])
  return topics.every(isReadable) ? entry : { ...entry, details }
}

function fieldDetails(fields: Readonly<Record<string, unknown>>, shown = SHOWN): string[] {
  const isPlain = (name: string): boolean =>
    fields[name] !== undefined && fields[name] !== '' && typeof fields[name] !== 'object'
  return [
    ...shown.filter(isPlain).map((name) => `${name}=${fields[name]}`),
    ...SECRET.filter(isPlain).map((name) => `${name}=${HIDDEN}`),
  ]
}

/**
 * @param showsSetting whether the value of a setting may be shown
 * @throws MqError if the body is not valid
 */
export function bodyDetails({ body, code }: SeenRequest, showsSetting: (name: string) => boolean): string[] {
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
      return fieldDetails(Object.fromEntries([...SHOWN, ...SECRET].map((name) => [name, json.raw(name)])))
    }
    case RequestCode.TERN_START_OPERATION: {
      const json = JsonFields.ofLimitedBody(body, 'body', REQUEST_BODY)
      return fieldDetails(
        Object.fromEntries(OF_OPERATIONS.map((name) => [name, json.raw(name)])),
        OF_OPERATIONS,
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
