import {
  booleanField,
  count,
  decimal,
  objectOf,
  text,
  timeFields,
  undescribedFields,
} from '../../../dashboard/api/fields.ts'
import { messageContent, tableFields } from '../../amqp/admin/shapes.ts'

/** The schemas of the admin API's results about MQTT sessions and messages. */
export const sessionShapes = {
  MqttStatus: objectOf({
    ...undescribedFields(
      count,
      'sessions',
      'connected',
      'subscriptions',
      'retained',
      'retainedBytes',
      'received',
      'sent',
    ),
    ...tableFields('drops', 'dropMap', 'messages that a subscriber did not get, by reason'),
    ...tableFields('refusals', 'refusalMap', 'refused publishes and wills, by reason'),
    memoryBytes: count('estimated memory of sessions, subscriptions, wills and retained names'),
    limitAgeMs: count('time since a limit has dropped or refused a message'),
  }),
  MqttSession: objectOf({
    session: text('the client id'),
    state: text('connected or offline'),
    ...timeFields('since', 'when it entered this state'),
    ...undescribedFields(text, 'user', 'address', 'protocol', 'transport'),
    ...undescribedFields(count, 'keepAliveSeconds', 'subscriptions', 'inFlight'),
    expirySeconds: count('how long it outlasts its connection. Missing if it never expires'),
    backlog: count('stored messages, also those in flight'),
    bytes: count('of their bodies'),
    dropped: count('since the last restart or leader change'),
    inPerSecond: decimal('publishes of its connected client, over 5 s'),
    outPerSecond: decimal('deliveries to that client'),
    takeovers: count('connections in a row that have replaced another with this client id'),
    takenFrom: text('the address of the last replaced connection'),
    hasWill: booleanField(),
  }),
  MqttSubscription: objectOf({
    filter: text(),
    qos: count(),
    isNoLocal: booleanField(),
    keepsRetain: booleanField('Retain As Published'),
    identifier: count('0: none'),
  }),
  SharedSubscription: objectOf({
    filter: text(),
    ...undescribedFields(count, 'members', 'connected', 'backlog'),
  }),
  Disconnection: objectOf({ wasConnected: booleanField() }),
  DeviceRule: objectOf({
    clients: text('all, anonymous, or user and its name'),
    access: text('read, write, readwrite or deny'),
    filter: text('MQTT topics, with + and #'),
  }),
  RetainedBranch: objectOf({
    topicName: text('with all levels above it'),
    branch: text('the name, followed by a slash if there are messages below it'),
    messages: count('at and below it'),
    bodyBytes: count('of the message with this name, if there is one'),
  }),
  MqttMessage: objectOf({
    ...timeFields('received', 'when the broker received it'),
    topicName: text(),
    qos: count(),
    isRetained: booleanField(),
    ...messageContent,
  }),
  MqttPublish: objectOf({ isRouted: booleanField('whether it had a receiver') }),
}
