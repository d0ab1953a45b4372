// Parses the headers of SUBSCRIBE and UNSUBSCRIBE, in the dialects of ActiveMQ and RabbitMQ.

import { Refusal } from '../../jms/model/refusal.ts'
import type { ConsumeRequest, SubscriptionName } from '../../jms/model/requests.ts'
import { type Destination, exchangeOf } from '../../model/jms-message/destination.ts'
import { CONVERTS_STRINGS } from '../../model/jms-message/selector.ts'
import { flagOf, type Headers, integerOf, required } from '../codec/headers.ts'
import { QUEUE_HEADERS, queueOptionsOf } from './queue-options.ts'

/** The default prefetch, as in ActiveMQ. */
const DEFAULT_PREFETCH = 1000

/** The supported ActiveMQ and RabbitMQ headers: those for any destination, and those only for topics. */
const SUPPORTED_HEADERS =
  /^(activemq\.(browser|exclusive|noLocal|prefetchSize|priority|selector)|x-priority)$/
const TOPIC_ONLY_HEADERS = /^(activemq\.subscriptionName|durable-subscription-name|no-local|x-queue-name)$/

export interface SubscribeRequest extends ConsumeRequest {
  /** The destination header, as the client has written it. */
  readonly address: string
  readonly isCumulative: boolean
}

/** Parses a SUBSCRIBE frame. In STOMP 1.0, it needs no id. A prefetch of 0 means no limit. */
export function readSubscribe(
  headers: Headers,
  destinations: readonly Destination[],
  ownIdPrefix?: string,
): SubscribeRequest {
  const address = required(headers, 'destination')
  const ack = headers.get('ack') ?? 'auto'
  const selector = (headers.get('selector') ?? headers.get('activemq.selector'))?.trim()
  if (!['auto', 'client', 'client-individual'].includes(ack))
    throw new Refusal('invalid', 'the header ack must be auto, client or client-individual')
  return {
    address,
    destinations,
    terms: queueOptionsOf(headers),
    tag: headers.get('id') ?? address,
    // Convert strings: all STOMP headers are text, so `price > 5` would never match otherwise.
    selector: !selector || selector.startsWith(CONVERTS_STRINGS) ? selector : CONVERTS_STRINGS + selector,
    prefetch:
      integerOf(headers, 'prefetch-count') ??
      Math.max(integerOf(headers, 'activemq.prefetchSize') ?? DEFAULT_PREFETCH, 1),
    subscription:
      clientsSubscription(headers) ??
      sharedSubscription(headers, isDurable(headers) && flagOf(headers, 'auto-delete') === false),
    isPresettled: ack === 'auto',
    isCumulative: ack === 'client',
    isBrowser: flagOf(headers, 'browser') ?? flagOf(headers, 'activemq.browser') ?? false,
    isNoLocal: flagOf(headers, 'activemq.noLocal') ?? flagOf(headers, 'no-local') ?? false,
    // Only ActiveMQ's no-local header applies to queues. RabbitMQ's has no effect there.
    ownIdPrefix: headers.has('activemq.noLocal') ? ownIdPrefix : undefined,
    isExclusive: flagOf(headers, 'activemq.exclusive') ?? flagOf(headers, 'exclusive') ?? false,
    priority:
      integerOf(headers, 'activemq.priority', -128) ?? integerOf(headers, 'x-priority', -(2 ** 31)) ?? 0,
  }
}

export function ignoredHeadersIn(headers: Headers, { destinations }: SubscribeRequest): string[] {
  const hasTopic = destinations.some((each) => exchangeOf(each) !== '')
  const mayCreate = hasTopic || destinations.some(({ kind }) => kind === 'queue')
  return [...headers.keys()].filter((name) => {
    if (TOPIC_ONLY_HEADERS.test(name)) return !hasTopic
    if (name === 'durable') return !hasTopic && !isDurable(headers)
    if (QUEUE_HEADERS.has(name)) return !mayCreate
    return /^(activemq\.|x-|transformation$)/.test(name) && !SUPPORTED_HEADERS.test(name)
  })
}

/** Returns the name of the durable subscription that an UNSUBSCRIBE frame deletes. */
export function subscriptionToDelete(
  headers: Headers,
  active: SubscribeRequest | undefined,
): SubscriptionName | undefined {
  const named = clientsSubscription(headers)
  if (named || !isDurable(headers)) return named
  if (!active) return sharedSubscription(headers, true)
  const { destinations, subscription } = active
  return (subscription?.queue ?? subscription)?.isDurable &&
    destinations.some((each) => exchangeOf(each) !== '')
    ? subscription
    : undefined
}

/** Reads an ActiveMQ-style durable subscription, which belongs to a client id. */
function clientsSubscription(headers: Headers): SubscriptionName | undefined {
  const name = headers.get('activemq.subscriptionName') ?? headers.get('durable-subscription-name')
  return name === undefined ? undefined : { name, isDurable: true, isShared: false, isGlobal: false }
}

/** Reads a RabbitMQ-style subscription, which is a queue that any connection can name. */
function sharedSubscription(headers: Headers, isKept: boolean): SubscriptionName | undefined {
  if (!isKept && !headers.has('x-queue-name')) return undefined
  const name = headers.get('x-queue-name') ?? `${required(headers, 'id')}@${required(headers, 'destination')}`
  const queue = headers.has('x-queue-name') && { queue: { isDurable: isDurable(headers) } }
  return { name, isDurable: isKept, isShared: true, isGlobal: true, ...queue }
}

function isDurable(headers: Headers): boolean {
  return flagOf(headers, 'durable') ?? flagOf(headers, 'persistent') ?? false
}
