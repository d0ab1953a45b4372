import { pause } from '../../peer/interruption.ts'
import type { Loads } from '../load-run.ts'
import { AMQP_MESSAGE_LOADS } from './amqp-message-loads.ts'
import { AMQP_STATE_LOADS } from './amqp-state-loads.ts'
import { DEFINITION_LOADS } from './definition-loads.ts'
import { FAN_LOADS } from './fan-loads.ts'
import { KAFKA_LOADS } from './kafka-loads.ts'
import { MQTT_LOADS } from './mqtt-loads.ts'
import { ROCKETMQ_LOADS } from './rocketmq-loads.ts'
import { STOMP_LOADS } from './stomp-loads.ts'

export const LOADS: Loads = {
  // shows the figures of the quiet clients alone
  none: () => pause(3000),
  ...MQTT_LOADS,
  ...AMQP_STATE_LOADS,
  ...AMQP_MESSAGE_LOADS,
  ...DEFINITION_LOADS,
  ...STOMP_LOADS,
  ...FAN_LOADS,
  ...KAFKA_LOADS,
  ...ROCKETMQ_LOADS,
}
