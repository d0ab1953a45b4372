import { MqError } from '../../base/errors.ts'
import type { Clock } from '../../base/host.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { decodeRegistrationInSteps, type RegistrationForm } from '../../protocol/body/register-broker-body.ts'
import type { TopicConfig, TopicConfigTable } from '../../protocol/model/topic-config.ts'
import type { RegisteredBroker, RegisterOutcome } from './registered-broker.ts'
import type { RouteTable } from './route-table.ts'

/** Largest registration bodies that are decoded in one turn. RocketMQ brokers send all topics in one request. */
const BYTES_PER_TURN = { plain: 96 * 1024, compressed: 4 * 1024 }

/** Number of topics that are stored in one turn. */
export const TOPICS_PER_TURN = 1024

export function isLargeRegistration({ length }: Buffer, { compressed }: RegistrationForm): boolean {
  return length > (compressed ? BYTES_PER_TURN.compressed : BYTES_PER_TURN.plain)
}

/** Decodes a registration body over several turns. Throws like `decodeRegisterBrokerBody`. */
export async function decodeInSlices(
  body: Buffer,
  form: RegistrationForm,
  clock: Clock,
): Promise<TopicConfigTable> {
  const slices = new WorkSlices(clock)
  const steps = decodeRegistrationInSteps(body, form)
  for (;;) {
    await slices.pause()
    const step = steps.next()
    if (step.done) return step.value.topics
  }
}

/**
 * Like `RouteTable.register`, over several turns. The first slice is stored before this function returns.
 * @throws MqError connectionLost if the broker is removed meanwhile
 */
export async function registerInSlices(
  registration: RegisteredBroker,
  routes: RouteTable,
  clock: Clock,
): Promise<RegisterOutcome> {
  const { brokerAddr: address, brokerName, topics } = registration
  const slices = new WorkSlices(clock)
  let first: RegisterOutcome | undefined
  let [configs, left]: [TopicConfig[], number] = [[], topics.topicConfigTable.size]
  for (const config of topics.topicConfigTable.values()) {
    configs.push(config)
    if (--left > 0 && configs.length < TOPICS_PER_TURN) continue
    const outcome = routes.register(
      { ...registration, slice: { configs, isLast: left === 0 } },
      clock.monoMs(),
    )
    first ??= outcome
    if (outcome.status !== 'registered') return outcome
    if (left === 0) break
    configs = []
    await slices.pause()
    if (routes.dataVersionOf({ brokerName, address }) === undefined)
      throw new MqError('connectionLost', `broker ${brokerName} was removed during its registration`)
  }
  return first ?? routes.register(registration, clock.monoMs())
}
