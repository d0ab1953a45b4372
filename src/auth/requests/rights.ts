// The permissions that RocketMQ requests require. They follow DefaultAuthorizationContextBuilder and the 5.x header
// annotations, but are stricter where RocketMQ allows every user: for requests without fields, or with a message
// offset.

import { pushAll } from '../../base/lists.ts'
import type { Steps } from '../../base/steps.ts'
import { VISIBLE_ONLY } from '../../protocol/frame/request-code.ts'
import { isRetryTopic, SystemTopic } from '../../protocol/model/names.ts'
import { consumingAccess, groupAccess, topicAccess } from '../accesses.ts'
import type { Access, Action } from '../policy.ts'

/** Input for computing a request's required permissions: the same fields that its handler reads. */
export interface RightsRequest {
  field(name: string): string | undefined
  /** Returns the original topic of the record at an offset of the log. Undefined if there is none. */
  topicOfRecord(physicalOffset: number): string | undefined
  readonly clusterName: string
}

/**
 * Returns the permissions that a request requires. If empty, any authenticated user may send it. If
 * undefined, no user may.
 */
export type Right = (request: RightsRequest) => readonly Access[] | undefined

/** A required permission that depends on the resource names in the request body. */
export interface BodyRight {
  readonly ofBody: (body: Buffer) => Steps<readonly Access[]>
}

/** A permission rule that denies everyone. It is for requests that only brokers send to clients. */
export const forbidden: Right = () => undefined

export const anyUser: Right = () => []

/**
 * Requires `toAll` unless a list request asks only for the entries that its user may see. Slaves and exports need all
 * entries, so filtering is opt-in.
 */
export function unlessVisibleOnly(toAll: Right): Right {
  return (request) => (request.field(VISIBLE_ONLY) === 'true' ? [] : toAll(request))
}

export function onCluster(...anyOf: Action[]): Right {
  return ({ clusterName }) => [{ resource: { type: 'Cluster', name: clusterName }, anyOf }]
}

/** Requires a permission on the topic named in a field. Without the field, no user may send the request. */
export function onTopic(field: string, ...anyOf: Action[]): Right {
  return (request) => {
    const name = request.field(field)
    return name === undefined ? undefined : [topicAccess(name, anyOf)]
  }
}

export function onGroup(field: string, ...anyOf: Action[]): Right {
  return (request) => {
    const name = request.field(field)
    return name === undefined ? undefined : [groupAccess(name, anyOf)]
  }
}

/**
 * Requires permissions on the `topic` and `consumerGroup` fields. The group's own retry topic requires only the group
 * permission. Its pop retry topics also require the permission on the original topic.
 */
export function onConsumed(...anyOf: Action[]): Right {
  return (request) => {
    const [topicName, groupName] = [request.field('topic'), request.field('consumerGroup')]
    if (topicName === undefined || groupName === undefined) return undefined
    return consumingAccess(topicName, groupName, anyOf)
  }
}

/** Requires a permission on the topic, and on `consumerGroup` if given, as tools do for a pop retry topic. */
export function onTopicOrConsumed(...anyOf: Action[]): Right {
  const [alone, ofGroup] = [onTopic('topic', ...anyOf), onConsumed(...anyOf)]
  return (request) => (request.field('consumerGroup') ? ofGroup : alone)(request)
}

export function both(...rights: Right[]): Right {
  return (request) => {
    const all: Access[] = []
    for (const right of rights) {
      const accesses = right(request)
      if (!accesses) return undefined
      pushAll(all, accesses)
    }
    return all
  }
}

/** Requires a permission only if the request has this field. */
export function ifPresent(field: string, right: Right): Right {
  return (request) => (request.field(field) ? right(request) : [])
}

/** Requires `right` if the request's field names one topic or group, and `toAll` if the request covers all. */
export function oneOrAll(field: string, right: Right, toAll = onCluster('Get')): Right {
  return (request) => (request.field(field) ? right : toAll)(request)
}

/** Requires a permission on every topic in a list field. */
export function onTopics(field: string, ...anyOf: Action[]): Right {
  return (request) =>
    (request.field(field) ?? '')
      .split(';')
      .filter((name) => name !== '')
      .map((name) => topicAccess(name, anyOf))
}

/**
 * Requires a permission on a stored message's topic. Ignores the request's topic, which a client could combine with any
 * offset.
 */
export function onRecord(offsetOf: (request: RightsRequest) => number, ...anyOf: Action[]): Right {
  return (request) => {
    const name = request.topicOfRecord(offsetOf(request))
    return name === undefined ? [] : [topicAccess(name, anyOf)]
  }
}

/** Parses an offset field exactly as `Request.integer` does, so that the checked record is the one that is read. */
export function offsetField(name: string): (request: RightsRequest) => number {
  return (request) => {
    const text = request.field(name) ?? ''
    return /^-?\d{1,19}$/.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : -1
  }
}

/** The permission to send a message back for retry: the group may read its topic, or it is the group's retry topic. */
export const toSendBack: Right = (request) => {
  const groupName = request.field('group')
  if (groupName === undefined) return undefined
  const name = request.topicOfRecord(offsetField('offset')(request))
  return name === undefined ? [groupAccess(groupName, ['Sub'])] : consumingAccess(name, groupName, ['Sub'])
}

const [SENDS, RETRIES] = [['Pub'], ['Sub']] as const

/** The permission to send to a topic. The compact header field `b` overrides `topic`, as in the send handler. */
export const toSend: Right = (request) => {
  const name = request.field('b') ?? request.field('topic')
  return name === undefined ? undefined : [topicAccess(name, isRetryTopic(name) ? RETRIES : SENDS)]
}

const toSendToNamedTopic = ifPresent('topic', onTopic('topic', 'Pub'))

/**
 * The permission to commit or roll back a transaction: Pub on the stored message's topic. The request's topic is
 * ignored if it is the half-message topic, which Java clients send.
 */
export const toEndTransaction: Right = both(
  (request) => (request.field('topic') === SystemTopic.TRANS_HALF ? [] : toSendToNamedTopic(request)),
  onRecord(offsetField('commitLogOffset'), 'Pub'),
)

export const toSeeRoute: Right = (request) => {
  const name = request.field('topic')
  if (name === undefined) return undefined
  // Anybody may look up this template topic, because producers of new topics read its route first.
  return name === SystemTopic.AUTO_CREATE ? [] : [topicAccess(name, ['Pub', 'Sub', 'Get'])]
}

export const READ_ACTIONS = ['Get', 'Sub'] as const
