import {
  count,
  decimal,
  type Fields,
  objectOf,
  ref,
  text,
  time,
  undescribedFields,
  yesOrNo,
} from '../../../dashboard/api/fields.ts'

/** Describes the two output fields for a nested table: `name=value` text, and a JSON object. */
export function tableFields(name: string, mapName: string, about: string): Fields {
  return {
    [name]: text(`${about}, as name=value`),
    [mapName]: { type: 'object', description: about, additionalProperties: ref('TableValue') },
  }
}

export const messageContent: Fields = {
  isBodyCut: yesOrNo(),
  ...tableFields('properties', 'propertyMap', 'its properties, with its headers'),
  body: text('read as UTF-8'),
  bodyBase64: text('the bytes of a body that is not text'),
  bodyBytes: count('of the whole body'),
}

const argumentFields = tableFields('arguments', 'argumentMap', 'the arguments of its declaration')

const definitionFields = {
  ...undescribedFields(text, 'vhost', 'type', 'policy'),
  ...undescribedFields(yesOrNo, 'isDurable', 'isAutoDelete'),
  ...argumentFields,
}

/** The JSON schemas of the admin API for virtual hosts, queues, exchanges and bindings. */
export const vhostShapes = {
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
    ...undescribedFields(text, 'vhost', 'description'),
    broker: text('its broker group. While that is down, the figures are missing'),
    queueType: text('the default type of its queues'),
    ...undescribedFields(count, 'queues', 'exchanges', 'bindings', 'connections'),
    ...tableFields('limits', 'limitMap', 'max-connections and max-queues'),
  }),
  Queue: objectOf({
    ...{ ...definitionFields, queue: text(), isExclusive: yesOrNo(), operatorPolicy: text() },
    ready: count('messages that wait for a consumer'),
    unacked: count('messages that consumers hold'),
    bytes: count('of the bodies of both'),
    consumers: count(),
  }),
  QueueDetails: objectOf(
    {
      ...undescribedFields(decimal, 'inPerSecond', 'outPerSecond'),
      ...tableFields('settings', 'settingMap', 'the result of its arguments and policies'),
    },
    'Queue',
  ),
  QueueConsumer: objectOf({
    consumer: text('the consumer tag'),
    ...undescribedFields(text, 'address', 'user'),
    channel: count(),
    prefetch: count('0: no limit'),
    ...undescribedFields(yesOrNo, 'needsAck', 'isExclusive'),
    isActive: yesOrNo('false while it waits behind a single active consumer'),
  }),
  QueuedMessage: objectOf({
    position: count('among the ready messages, from 1'),
    ...time('stored', 'when the broker stored it'),
    ...undescribedFields(text, 'exchange', 'routingKey'),
    isRedelivered: yesOrNo(),
    ...messageContent,
    decodedBody: ref('Decoded'),
  }),
  PublishedMessage: objectOf(undescribedFields(text, 'exchange', 'routingKey')),
  Exchange: objectOf({ ...definitionFields, exchange: text(), isInternal: yesOrNo() }),
  Binding: objectOf({
    ...undescribedFields(text, 'vhost', 'exchange', 'destination', 'routingKey'),
    kind: text('of the destination: queue or exchange'),
    ...argumentFields,
  }),
}
