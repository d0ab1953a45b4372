import { MqError } from '../../../../base/errors.ts'
import { type Setting, text } from '../../../../base/setting.ts'
import { readMappings } from '../types/topic-mappings.ts'

const EXPECTED_FORMAT = 'FILTER=TOPIC, separated by semicolons'

/** Cannot be changed at runtime, or a client of an unprotected port could map protected MQTT messages to a topic. */
export const mqttTopicMappings: Setting<string> = {
  ...text('', 'topics for the MQTT messages whose first level names none, such as +/telemetry/#=telemetry'),
  bounds: EXPECTED_FORMAT,
  parse(name, given) {
    if (readMappings(given)) return given
    throw new MqError('badSetting', `${name} must be ${EXPECTED_FORMAT}, got "${given.slice(0, 100)}"`)
  },
}
