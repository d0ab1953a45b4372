import {
  booleanField,
  count,
  decimal,
  type Fields,
  objectOf,
  ref,
  text,
  timeFields,
  undescribedFields,
} from '../../../dashboard/api/fields.ts'

/** Describes the two output fields for a nested table: `name=value` text, and a JSON object. */
export function tableFields(name: string, mapName: string, about: string): Fields {
  return {
    [name]: text(`${about}, as name=value`),
    [mapName]: { type: 'object', description: about, additionalProperties: ref('TableValue') },
  }
}

export const messageContent: Fields = {
  isBodyCut: booleanField(),
  ...tableFields('properties', 'propertyMap', 'its properties, with its headers'),
  body: text('read as UTF-8'),
  bodyBase64: text('the bytes of a body that is not text'),
  bodyBytes: count('of the whole body'),
}

const argumentFields = tableFields('arguments', 'argumentMap', 'the arguments of its declaration')

const definitionFields = {
  ...undescribedFields(text, 'vhost', 'type', 'policy'),
  ...undescribedFields(booleanField, 'isDurable', 'isAutoDelete'),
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
  CreatedItem: objectOf({ isNew: booleanField('false if it existed before') }),
  DeletedItem: objectOf({
    isMissing: booleanField('a deletion with ifExists found nothing to delete'),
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
    ...{ ...definitionFields, queue: text(), isExclusive: booleanField(), operatorPolicy: text() },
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
    client: text('its name in the client list'),
    unacked: count('messages that it has not acknowledged'),
    stalledSeconds: count('how long it has settled none of them'),
    channel: count(),
    prefetch: count('0: no limit'),
    ...undescribedFields(booleanField, 'needsAck', 'isExclusive'),
    isActive: booleanField('false while it waits behind a single active consumer'),
  }),
  QueuedMessage: objectOf({
    position: count('among the ready messages, from 1'),
    ...timeFields('stored', 'when the broker stored it'),
    ...undescribedFields(text, 'exchange', 'routingKey'),
    isRedelivered: booleanField(),
    ...messageContent,
    decodedBody: ref('Decoded'),
  }),
  MovedMessages: objectOf({ moved: count(), left: count('messages that the queue still has') }),
  PublishedMessage: objectOf(undescribedFields(text, 'exchange', 'routingKey')),
  Exchange: objectOf({
    ...definitionFields,
    exchange: text(),
    isInternal: booleanField(),
    published: count('messages from clients since the broker has started'),
    inPerSecond: decimal('their rate over 5 s'),
    unroutable: count('those of them without a destination'),
    unroutablePerSecond: decimal('their rate over 5 s'),
  }),
  Binding: objectOf({
    ...undescribedFields(text, 'vhost', 'exchange', 'destination', 'routingKey'),
    kind: text('of the destination: queue or exchange'),
    ...argumentFields,
  }),
}
