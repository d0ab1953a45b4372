import {
  count,
  decimal,
  type Fields,
  objectOf,
  plain,
  ref,
  text,
  time,
  yesOrNo,
} from '../../../dashboard/api/fields.ts'

/** The two fields that `rowOf` makes of a table. */
export function pairs(name: string, mapName: string, about: string): Fields {
  return {
    [name]: text(`${about}, as name=value`),
    [mapName]: { type: 'object', description: about, additionalProperties: ref('TableValue') },
  }
}

export const messageContent: Fields = {
  isBodyCut: yesOrNo(),
  ...pairs('properties', 'propertyMap', 'its properties, with its headers'),
  body: text('read as UTF-8'),
  bodyBase64: text('the bytes of a body that is not text'),
  bodyBytes: count('of the whole body'),
}

const declared = pairs('arguments', 'argumentMap', 'the arguments of its declaration')

const definition = {
  ...plain(text, 'vhost', 'type', 'policy'),
  ...plain(yesOrNo, 'isDurable', 'isAutoDelete'),
  ...declared,
}

/** The shapes of virtual hosts and their content. */
export const hostShapes = {
  TableValue: {
    type: ['string', 'number', 'boolean', 'null', 'array', 'object'],
    items: ref('TableValue'),
    additionalProperties: ref('TableValue'),
  },
  ListSize: objectOf({ total: count('rows of all pages') }),
  CreatedItem: objectOf({ isNew: yesOrNo('false if it existed before') }),
  DeletedItem: objectOf({
    isMissing: yesOrNo('a deletion with ifExists found nothing to delete'),
    messages: count('ready messages that were deleted'),
  }),
  VirtualHost: objectOf({
    ...plain(text, 'vhost', 'description'),
    broker: text('its broker group. While that is down, the figures are missing'),
    queueType: text('the default type of its queues'),
    ...plain(count, 'queues', 'exchanges', 'bindings', 'connections'),
    ...pairs('limits', 'limitMap', 'max-connections and max-queues'),
  }),
  Queue: objectOf({
    ...{ ...definition, queue: text(), isExclusive: yesOrNo(), operatorPolicy: text() },
    ready: count('messages that wait for a consumer'),
    unacked: count('messages that consumers hold'),
    bytes: count('of the bodies of both'),
    consumers: count(),
  }),
  QueueDetails: objectOf(
    {
      ...plain(decimal, 'inPerSecond', 'outPerSecond'),
      ...pairs('settings', 'settingMap', 'the result of its arguments and policies'),
    },
    'Queue',
  ),
  QueueConsumer: objectOf({
    consumer: text('the consumer tag'),
    ...plain(text, 'address', 'user'),
    channel: count(),
    prefetch: count('0: no limit'),
    ...plain(yesOrNo, 'needsAck', 'isExclusive'),
    isActive: yesOrNo('false while it waits behind a single active consumer'),
  }),
  QueuedMessage: objectOf({
    position: count('among the ready messages, from 1'),
    ...time('stored', 'when the broker stored it'),
    ...plain(text, 'exchange', 'routingKey'),
    isRedelivered: yesOrNo(),
    ...messageContent,
    decodedBody: ref('Decoded'),
  }),
  PublishedMessage: objectOf(plain(text, 'exchange', 'routingKey')),
  Exchange: objectOf({ ...definition, exchange: text(), isInternal: yesOrNo() }),
  Binding: objectOf({
    ...plain(text, 'vhost', 'exchange', 'destination', 'routingKey'),
    kind: text('of the destination: queue or exchange'),
    ...declared,
  }),
}
