import { MqError } from '../../../../../base/errors.ts'
import { type LiteRules, liteRulesOf } from '../../../../../protocol/model/lite-attributes.ts'
import type { LightIndex } from '../index/light-index.ts'
import type { LiteParts } from '../index/lite-parts.ts'
import type { InFlightBatches } from './in-flight-batches.ts'
import type { LightReader } from './light-reader.ts'
import type { LongPolls } from './long-polls.ts'
import type { Subscribers } from './subscribers.ts'

/** Dependencies shared by the consume requests for light queues (lite topics and LMQs). */
export interface ConsumeParts extends LiteParts {
  readonly index: LightIndex
  readonly reader: LightReader
  readonly polls: LongPolls
  readonly flights: InFlightBatches
  readonly subscribers: Subscribers
}

/**
 * Returns the rules of a group that consumes lite topics.
 * @param topic the parent topic. Default: any
 * @throws MqError groupNotExist, invalidParameter
 */
export function boundRulesOf(
  { groups }: LiteParts,
  group: string,
  topic?: string,
): LiteRules & { readonly parent: string } {
  const config = groups.get(group)
  const { parent, ...rules } = liteRulesOf(config)
  if (parent !== undefined && parent === (topic ?? parent)) return { parent, ...rules }
  throw new MqError(
    config ? 'invalidParameter' : 'groupNotExist',
    `group ${group} does not consume the lite topics of ${topic ?? 'any topic'}. Run: ternmq group create '${group}' --attributes +lite.bind.topic=${topic ?? 'TOPIC'}`,
  )
}
