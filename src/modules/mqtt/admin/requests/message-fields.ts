import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import { mqttModel } from '../../model/mqtt-model.ts'
import { hasMoreLevels, isShared, isValidFilter, isValidName } from '../../model/types/names.ts'

/** The longest string that MQTT can encode. */
const TEXT_BYTES_MAX = 65_535

export function filterOf(broker: Broker, request: Request): string {
  const filter = boundedText(broker, request, 'topicFilter')
  if (isValidFilter(filter) && !isShared(filter)) return filter
  throw new MqError(
    'invalidParameter',
    `the filter must have + only as a whole level, # only as the last level, and no $share, got '${filter}'`,
  )
}

export function topicNameOf(broker: Broker, request: Request): string {
  const name = boundedText(broker, request, 'topicName')
  if (isValidName(name) && !/^\$(SYS|share)(\/|$)/.test(name)) return name
  throw new MqError(
    'invalidParameter',
    `the topic name must not be empty, contain + or #, or begin with $SYS or $share, got '${name}'`,
  )
}

function boundedText(broker: Broker, request: Request, field: string): string {
  const { sessions } = broker.feature(mqttModel)
  const [text, { levelsMax }] = [request.optionalText(field) ?? '', sessions.limits]
  if (Buffer.byteLength(text) <= TEXT_BYTES_MAX && !hasMoreLevels(text, levelsMax)) return text
  throw new MqError(
    'invalidParameter',
    `${field} must have at most ${TEXT_BYTES_MAX} bytes and ${levelsMax} levels`,
  )
}
