import { SITE_EVENTS } from '../queues/site-events.ts'
import type { ScheduleKind } from '../schedule-kind.ts'
import { MqttSchedule } from './mqtt-schedule.ts'

/** Schedules of MQTT publishers and subscribers. */
export const mqttSchedules: ScheduleKind = {
  name: 'mqtt',
  about: 'MQTT clients with one broker, a master and its slave, or a Raft group',
  count: 300,
  expected: ['puback', 'pubcomp', 'will', 'message of a producer', ...SITE_EVENTS.expected],
  rare: SITE_EVENTS.rare,
  run: (seed, notes) => new MqttSchedule(seed, notes).run(),
}
