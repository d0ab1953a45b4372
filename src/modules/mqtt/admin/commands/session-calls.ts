import { required } from '../../../../admin/option.ts'
import { protocolCalls } from '../../../amqp/admin/commands/protocol-calls.ts'

export const versionRequirement = 'Only TernMQ brokers from 0.12.0 on have MQTT sessions.'

export const { addressOf: sessionsAddress, ask: askSessions, options: brokerOptions } = protocolCalls('mqtt')

export const topicFilter = required('filter', "an MQTT topic name, or a filter such as 'home/+/state' or '#'")
