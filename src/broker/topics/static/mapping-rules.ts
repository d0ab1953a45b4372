import { MqError } from '../../../base/errors.ts'
import { lastSegment, type QueueMapping, type Segment } from '../../../protocol/model/queue-mapping.ts'

/**
 * Returns the mapping that a broker stores when a tool sends `wanted`. Queues that `wanted` leaves out stay.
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
      throw refusal(wanted, `its epoch ${wanted.epoch} is older than ${known.epoch}`)
    if (wanted.scope !== known.scope) throw refusal(wanted, `its scope must stay ${known.scope}`)
    for (const [id, before] of known.hostedQueues) {
      const after = wanted.hostedQueues.get(id) ?? before
      if (wanted.epoch === known.epoch && lastSegment(after).gen !== lastSegment(before).gen)
        throw refusal(wanted, `it moves queue ${id} without a newer epoch`)
      hostedQueues.set(id, continued(wanted, before, after))
    }
  }
  const next = { ...wanted, hostedQueues }
  checkMapping(next)
  return next
}

/**
 * Keeps what this broker knows better. RocketMQ's tool does not tell the former broker of a queue where the
 * next segment begins, or that the queue has moved on, and later sends such outdated segments to others.
 */
function continued(
  wanted: QueueMapping,
  before: readonly Segment[],
  after: readonly Segment[],
): readonly Segment[] {
  if (lastSegment(after).gen < lastSegment(before).gen) return before
  return after.map((segment) => {
    const known = before.find(({ gen }) => gen === segment.gen)
    if (!known) return segment
    const { bname, queueId, startOffset } = known
    if (segment.bname !== bname || segment.queueId !== queueId || segment.startOffset !== startOffset)
      throw refusal(wanted, `it changes the segment in physical queue ${queueId} of ${bname}`)
    return known.logicOffset < 0 ? segment : { ...segment, logicOffset: known.logicOffset }
  })
}

function checkMapping(mapping: QueueMapping): void {
  const used = new Set<string>()
  for (const [id, segments] of mapping.hostedQueues) {
    if (id < 0 || id >= mapping.totalQueues)
      throw refusal(mapping, `it has queue ${id}, but totalQueues is ${mapping.totalQueues}`)
    segments.forEach((segment, index) => {
      const problem = problemOf(segment, segments[index - 1])
      if (problem) throw refusal(mapping, `segment ${index} of queue ${id} ${problem}`)
      const place = `physical queue ${segment.queueId} of ${segment.bname}`
      if (used.has(place)) throw refusal(mapping, `it uses ${place} twice`)
      used.add(place)
    })
  }
}

function problemOf(segment: Segment, previous: Segment | undefined): string | undefined {
  const { gen, logicOffset, queueId, startOffset } = segment
  if (Math.min(gen, queueId, startOffset) < 0) return 'has a negative gen, queueId or startOffset'
  if (!previous) return logicOffset < 0 ? 'has no logicOffset' : undefined
  if (previous.logicOffset < 0) return 'follows one without logicOffset: complete the previous move first'
  if (gen <= previous.gen) return 'must have a higher gen than the previous one'
  const isBehind = logicOffset >= 0 && logicOffset <= previous.logicOffset
  return isBehind ? 'must have a higher logicOffset than the previous one' : undefined
}

function refusal({ topic }: QueueMapping, reason: string): MqError {
  return new MqError('invalidParameter', `the mapping of static topic ${topic} is refused: ${reason}`)
}
