import { MqError } from '../../../base/errors.ts'
import {
  lastMappingItem,
  type MappingItem,
  type QueueMapping,
} from '../../../protocol/model/queue-mapping.ts'

/**
 * Merges a tool's static topic mapping (`wanted`) into the stored one (`known`). Queues that it omits stay.
 * @param isForced whether `wanted` may contradict `known`
 * @throws MqError invalidParameter
 */
export function nextMapping(
  known: QueueMapping | undefined,
  wanted: QueueMapping,
  isForced: boolean,
): QueueMapping {
  const hostedQueues = new Map([...(known?.hostedQueues ?? []), ...wanted.hostedQueues])
  if (known && !isForced) {
    if (wanted.epoch < known.epoch)
      throw invalidMappingError(wanted, `its epoch ${wanted.epoch} is older than ${known.epoch}`)
    if (wanted.scope !== known.scope) throw invalidMappingError(wanted, `its scope must stay ${known.scope}`)
    for (const [id, before] of known.hostedQueues) {
      const after = wanted.hostedQueues.get(id) ?? before
      if (wanted.epoch === known.epoch && lastMappingItem(after).gen !== lastMappingItem(before).gen)
        throw invalidMappingError(wanted, `it moves queue ${id} without a newer epoch`)
      hostedQueues.set(id, mergeSegments(wanted, before, after))
    }
  }
  const next = { ...wanted, hostedQueues }
  checkMapping(next)
  return next
}

/**
 * Merges a queue's new segments with what this broker already knows. RocketMQ's tool does not inform a queue's former
 * broker where the next segment begins or that the queue has moved again, and later sends such outdated segments to
 * other brokers.
 */
function mergeSegments(
  wanted: QueueMapping,
  before: readonly MappingItem[],
  after: readonly MappingItem[],
): readonly MappingItem[] {
  if (lastMappingItem(after).gen < lastMappingItem(before).gen) return before
  return after.map((segment) => {
    const known = before.find(({ gen }) => gen === segment.gen)
    if (!known) return segment
    const { bname, queueId, startOffset } = known
    if (segment.bname !== bname || segment.queueId !== queueId || segment.startOffset !== startOffset)
      throw invalidMappingError(wanted, `it changes the segment in physical queue ${queueId} of ${bname}`)
    return known.logicOffset < 0 ? segment : { ...segment, logicOffset: known.logicOffset }
  })
}

function checkMapping(mapping: QueueMapping): void {
  const used = new Set<string>()
  for (const [id, segments] of mapping.hostedQueues) {
    if (id < 0 || id >= mapping.totalQueues)
      throw invalidMappingError(mapping, `it has queue ${id}, but totalQueues is ${mapping.totalQueues}`)
    segments.forEach((segment, index) => {
      const problem = segmentProblemOf(segment, segments[index - 1])
      if (problem) throw invalidMappingError(mapping, `segment ${index} of queue ${id} ${problem}`)
      const place = `physical queue ${segment.queueId} of ${segment.bname}`
      if (used.has(place)) throw invalidMappingError(mapping, `it uses ${place} twice`)
      used.add(place)
    })
  }
}

function segmentProblemOf(segment: MappingItem, previous: MappingItem | undefined): string | undefined {
  const { gen, logicOffset, queueId, startOffset } = segment
  if (Math.min(gen, queueId, startOffset) < 0) return 'has a negative gen, queueId or startOffset'
  if (!previous) return logicOffset < 0 ? 'has no logicOffset' : undefined
  if (previous.logicOffset < 0) return 'follows one without logicOffset: complete the previous move first'
  if (gen <= previous.gen) return 'must have a higher gen than the previous one'
  const isBehind = logicOffset >= 0 && logicOffset <= previous.logicOffset
  return isBehind ? 'must have a higher logicOffset than the previous one' : undefined
}

function invalidMappingError({ topic }: QueueMapping, reason: string): MqError {
  return new MqError('invalidParameter', `the mapping of static topic ${topic} is refused: ${reason}`)
}
