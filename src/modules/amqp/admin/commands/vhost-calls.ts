import { textOr } from '../../../../admin/option.ts'
import { protocolCalls } from './protocol-calls.ts'

export const needs = 'Only TernMQ brokers from 0.12.0 on have virtual hosts.'

export const {
  entryBrokerOf: hostsEntry,
  addressOf: hostsAddress,
  ask: askHosts,
  options: brokerOptions,
} = protocolCalls('amqp')

export const vhostOptions = { vhost: textOr('/', 'vhost', 'the virtual host'), ...brokerOptions }
