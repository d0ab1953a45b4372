import { flag, integer, optionalInteger, required } from '../../../../admin/option.ts'
import { done, record, type Verb, verb } from '../../../../admin/verb.ts'
import { bodyBytes, rowOf } from '../../../amqp/admin/commands/vhost-rows.ts'
import { sessionCalls } from '../calls.ts'
import { askSessions, brokerOptions, topicFilter, versionRequirement } from './session-calls.ts'
import { tailFilter } from './tail.ts'

const statusVerb = verb('mqtt', 'status', {
  about: 'count sessions, retained messages, and dropped messages by reason',
  needs: versionRequirement,
  options: brokerOptions,
  api: { changes: false, record: 'MqttStatus' },
  mcp: { about: 'Numbers of MQTT sessions and retained messages, and of dropped messages by reason.' },
  run: async (context, input) =>
    record(rowOf(await askSessions(context, sessionCalls.TERN_REPORT_SESSIONS, input))),
})

const tailVerb = verb('mqtt', 'tail', {
  about: 'print the MQTT messages of a filter as they arrive, without a session',
  needs: versionRequirement,
  positional: ['topicFilter'],
  options: {
    topicFilter,
    max: optionalInteger({ min: 1, max: Number.MAX_SAFE_INTEGER }, 'stop after this many messages'),
    bodyBytes,
    ...brokerOptions,
  },
  api: { changes: false, rows: 'MqttMessage', record: 'MessageCount', isEndless: true },
  run: tailFilter,
})

const sendVerb = verb('mqtt', 'send', {
  about: 'publish a message as an MQTT client would',
  needs: versionRequirement,
  positional: ['topicName', 'body'],
  options: {
    topicName: required('name', 'an MQTT topic name, such as home/lamp/set'),
    body: required('text', 'body of the message'),
    qos: integer(1, { min: 0, max: 2 }, 'quality of service'),
    retain: flag('replace the retained message of this name'),
    ...brokerOptions,
  },
  api: { changes: true, record: 'MqttPublish' },
  mcp: { about: 'Publishes one MQTT message. Devices may act on it.' },
  async run(context, { body, ...fields }) {
    const code = sessionCalls.TERN_PUBLISH_TO_SESSIONS
    const { isRouted } = await askSessions<{ isRouted: boolean }>(context, code, fields, Buffer.from(body))
    const text = isRouted || fields.retain ? 'The message was published.' : 'The message has no subscribers.'
    return done(text, { isRouted })
  },
})

export const mqttVerbs: readonly Verb[] = [statusVerb, tailVerb, sendVerb]
