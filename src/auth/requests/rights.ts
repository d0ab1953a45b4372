// The rights that RocketMQ requests declare. They follow DefaultAuthorizationContextBuilder and the annotations of 5.x
// headers, but are stricter where RocketMQ allows every user: for requests without fields, or with a message's offset.

import { pushAll } from '../../base/lists.ts'
import type { Steps } from '../../base/steps.ts'
import { VISIBLE_ONLY } from '../../protocol/frame/request-code.ts'
import { isRetryTopic, SystemTopic } from '../../protocol/model/names.ts'
import { consumingAccess, groupAccess, topicAccess } from '../accesses.ts'
import type { Access, Action } from '../policy.ts'

/** Input for computing the right to a request: the same fields that its handler reads. */
export interface RightsRequest {
  field(name: string): string | undefined
  /**
   * Returns the original topic of the record at an offset of the log. Undefined if there is none.
   */
  topicOfRecord(physicalOffset: number): string | undefined
  readonly clusterName: string
}

/**
 * Returns the permissions that a request requires. If empty, any authenticated user may send it. If
 * undefined, no user may.
 */
export type Right = (request: RightsRequest) => readonly Access[] | undefined

/** A right that depends on the names in the body. */
export interface BodyRight {
  readonly ofBody: (body: Buffer) => Steps<readonly Access[]>
}

/** For requests from brokers to clients, which clients must not send. */
export const forbidden: Right = () => undefined

export const anyUser: Right = () => []

/** For lists that their handler filters. Slaves and exports need all entries, so a request must ask for a part. */
export function unlessVisibleOnly(toAll: Right): Right {
  return (request) => (request.field(VISIBLE_ONLY) === 'true' ? [] : toAll(request))
}

export function onCluster(...anyOf: Action[]): Right {
  return ({ clusterName }) => [{ resource: { type: 'Cluster', name: clusterName }, anyOf }]
}

/** Right to the topic in a field. Without the field, no user may send the request. */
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
 * Right to the topic and the group in the fields `topic` and `consumerGroup`. The group's own retry
 * topic requires only the right to the group. Its retry topics for pops require the right to the
 * original topic as well.
 */
export function onConsumed(...anyOf: Action[]): Right {
  return (request) => {
    const [topicName, groupName] = [request.field('topic'), request.field('consumerGroup')]
    if (topicName === undefined || groupName === undefined) return undefined
    return consumingAccess(topicName, groupName, anyOf)
  }
}

/** TernMQ's tools add `consumerGroup` for the retry topics of its pops, whose names do not show their group. */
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

/** A right that is only required if the field is present. */
export function ifPresent(field: string, right: Right): Right {
  return (request) => (request.field(field) ? right(request) : [])
}

/** For reports on the one topic or group in a field, or on all if the field is absent. */
export function oneOrAll(field: string, right: Right, toAll = onCluster('Get')): Right {
  return (request) => (request.field(field) ? right : toAll)(request)
}

/** Right to all topics in a field with a list. */
export function onTopics(field: string, ...anyOf: Action[]): Right {
  return (request) =>
    (request.field(field) ?? '')
      .split(';')
      .filter((name) => name !== '')
      .map((name) => topicAccess(name, anyOf))
}

/**
 * Right to the topic of a stored message. Ignores the topic in the request, because a client could
 * combine it with any offset.
 */
export function onRecord(offsetOf: (request: RightsRequest) => number, ...anyOf: Action[]): Right {
  return (request) => {
    const name = request.topicOfRecord(offsetOf(request))
    return name === undefined ? [] : [topicAccess(name, anyOf)]
  }
}

/** Accepts the same spellings as `Request.integer`, so that the record that is checked is the one that is read. */
export function offsetField(name: string): (request: RightsRequest) => number {
  return (request) => {
    const text = request.field(name) ?? ''
    return /^-?\d{1,19}$/.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : -1
  }
}

/**
 * For messages returned for a retry: their topic must be readable by the group, or one of its own
 * retry topics.
 */
export const toSendBack: Right = (request) => {
  const groupName = request.field('group')
  if (groupName === undefined) return undefined
  const name = request.topicOfRecord(offsetField('offset')(request))
  return name === undefined ? [groupAccess(groupName, ['Sub'])] : consumingAccess(name, groupName, ['Sub'])
}

const [SENDS, RETRIES] = [['Pub'], ['Sub']] as const

/** Finds the topic as `SendFields` does: the short field name has priority. */
export const toSend: Right = (request) => {
  const name = request.field('b') ?? request.field('topic')
  return name === undefined ? undefined : [topicAccess(name, isRetryTopic(name) ? RETRIES : SENDS)]
}

const toNamedTopic = ifPresent('topic', onTopic('topic', 'Pub'))

/** A check names the topic of half messages, and Java clients repeat it. Then only the message's topic counts. */
export const toEndTransaction: Right = both(
  (request) => (request.field('topic') === SystemTopic.TRANS_HALF ? [] : toNamedTopic(request)),
  onRecord(offsetField('commitLogOffset'), 'Pub'),
)

export const toSeeRoute: Right = (request) => {
  const name = request.field('topic')
  if (name === undefined) return undefined
  // producers of new topics read this template topic first
  return name === SystemTopic.AUTO_CREATE ? [] : [topicAccess(name, ['Pub', 'Sub', 'Get'])]
}

export const READS = ['Get', 'Sub'] as const
