import { MqError } from '../../../../base/errors.ts'
import { type Setting, text } from '../../../../base/setting.ts'
import { readMappings } from '../types/topic-mappings.ts'

const EXPECTED = 'FILTER=TOPIC, separated by semicolons'

/** It cannot change at run time: a client of an open port could map the messages of protected devices to a topic. */
export const mqttTopicMappings: Setting<string> = {
  ...text('', 'topics for the MQTT messages whose first level names none, such as +/telemetry/#=telemetry'),
  bounds: EXPECTED,
  parse(name, given) {
    if (readMappings(given)) return given
    throw new MqError('badSetting', `${name} must be ${EXPECTED}, got "${given.slice(0, 100)}"`)
  },
}
