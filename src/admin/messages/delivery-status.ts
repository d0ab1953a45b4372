import { MqError } from '../../base/errors.ts'
import { reasonOf } from '../../protocol/message/dead-letter-reason.ts'
import type { MessageExt } from '../../protocol/message/message-codec.ts'
import { COPIED_FROM } from '../../protocol/message/message-copy.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { isDlqTopic, SystemTopic } from '../../protocol/model/names.ts'
import { ExpressionType } from '../../protocol/model/subscription-data.ts'
import { blockedQueuesText, CONSUMERS_WAIT_TEXT, PENDING_COMMAND } from '../groups/blocked-queues.ts'
import { countText } from '../output/rows.ts'
import { ternmqCommand } from '../output/shell-words.ts'
import type { GroupFacts } from './group-facts.ts'
import { subscriptionFilter } from './message-filter.ts'

/** The delivery status of a message for one consumer group, with an explanation. */
export interface DeliveryStatus {
  readonly state:
    | 'consumed'
    | 'waiting'
    | 'noMembers'
    | 'filtered'
    | 'contradiction'
    | 'retrying'
    | 'deadLetter'
    | 'disabled'
    | 'skipped'
    | 'unknown'
  /** The number of unread messages before this one in its queue. */
  readonly ahead?: number | undefined
  readonly retries?: number | undefined
  readonly finding: string
  /** A CLI command that fixes the problem or shows more detail. */
  readonly command?: string | undefined
}

/** The longest filter expression that is shown in full. */
const SHOWN_LENGTH_MAX = 200

/**
 * Infers a message's delivery status from the group's offsets, as brokers record no receipts.
 * @param timeText formats ms since 1970
 */
export function deliveryStatusOf(facts: GroupFacts, timeText: (ms: number) => string): DeliveryStatus {
  const { copy, found, group, members, progress } = facts
  if (copy) return retryCopyStatus(facts, copy, timeText)
  if (members?.messageModel === 'BROADCASTING')
    return (
      filteredStatus(facts, '') ?? {
        state: 'unknown',
        finding:
          'The group broadcasts. Each member keeps its own offsets, so the broker does not know what it has consumed.',
        command: ternmqCommand('group', 'status', group),
      }
    )
  if (progress.heldUntilMs !== undefined)
    return {
      state: 'waiting',
      ahead: 0,
      finding: unackedText(progress.heldUntilMs, timeText),
      command: ternmqCommand('group', 'members', group),
    }
  const isPassed = (progress.committed ?? 0) > found.message.queueOffset
  return isPassed ? committedPastStatus(facts, timeText) : unreadStatus(facts)
}

function unreadStatus(facts: GroupFacts): DeliveryStatus {
  const { found, group, progress } = facts
  const { queueOffset } = found.message
  const { committed, pulled = 0 } = progress
  const ahead = committed === undefined ? undefined : queueOffset - committed
  const other =
    disabledGroupStatus(facts) ??
    conflictingMembersStatus(facts, ['filter', 'topics']) ??
    filteredStatus(facts, '') ??
    noSubscriberStatus(facts)
  const held = found.hold && `${blockedQueuesText([found.hold])} ${CONSUMERS_WAIT_TEXT}`
  if (other) return { ...other, ahead, ...(held && { finding: `${other.finding} ${held}` }) }
  if (held) return { state: 'waiting', ahead, finding: held, command: PENDING_COMMAND }
  const command = ternmqCommand('group', 'queues', group)
  if (ahead === undefined)
    return { state: 'unknown', finding: 'The group has not committed an offset in this queue yet.', command }
  const before =
    ahead === 0
      ? 'It is the next message of its queue.'
      : `It waits behind ${countText(ahead, 'message')} of its queue.`
  const fetched =
    pulled > queueOffset ? " A member has fetched it, but the group's offset has not passed it." : ''
  return { state: 'waiting', ahead, finding: before + fetched, command }
}

function committedPastStatus(facts: GroupFacts, timeText: (ms: number) => string): DeliveryStatus {
  const { found, group, progress } = facts
  const { queueOffset, storeTimestamp, topic } = found.message
  if (progress.resetMs !== undefined)
    return {
      state: 'skipped',
      finding: `The group's offset was reset over it at ${timeText(progress.resetMs)}.`,
      command: ternmqCommand('offset', 'changes', '--group', group, '--topic', topic),
    }
  if (progress.began !== undefined && progress.began > queueOffset)
    return {
      state: 'skipped',
      finding: `The group began to read this queue after it, at offset ${progress.began}. New groups begin at the end by default.`,
      command: ternmqCommand('offset', 'reset', group, topic, '--to', String(storeTimestamp), '--preview'),
    }
  const other =
    conflictingMembersStatus(facts, ['filter']) ?? filteredStatus(facts, " The group's offset is past it.")
  return other ?? unexplainedStatus(facts)
}

/** The status of a message that lies before the group's committed offset, with no sign of a failure or a skip. */
function unexplainedStatus(facts: GroupFacts): DeliveryStatus {
  const { group, isSearched, members, moved, progress } = facts
  const passed = "The group's offset is past it"
  if (moved)
    return {
      state: 'unknown',
      finding: `${passed}, but a rescue has copied it to ${moved.topic}. If this group was rescued, it gets the message there.`,
      command: explainCommand(facts, moved),
    }
  if (!isSearched)
    return {
      state: 'unknown',
      finding: `${passed}, but its retries and dead letters could not be searched.`,
      command: ternmqCommand('dlq', 'list', group),
    }
  if (progress.isFilterEarlier && progress.expression === undefined)
    return { state: 'unknown', finding: `${passed}, but the filter of that time is not known any more.` }
  const isOfTernmq = progress.hasIndex !== undefined
  if (!isOfTernmq && members?.consumeType === 'CONSUME_POP')
    return {
      state: 'unknown',
      finding: 'A member has popped it. The broker does not say whether it was acknowledged.',
    }
  const hasBegunEarlier = progress.began === undefined
  const doubts = [
    !isOfTernmq && 'a reset',
    hasBegunEarlier && 'a later start of the group',
    subscriptionOf(facts) === undefined ? 'a filter' : hasBegunEarlier && 'an earlier filter',
  ].filter((doubt) => doubt !== false)
  const doubt =
    doubts.length > 0 ? ` The broker cannot rule out that ${doubts.join(' or ')} has skipped it.` : ''
  return { state: 'consumed', retries: 0, finding: `${passed}, and it has no retry or dead letter.${doubt}` }
}

function retryCopyStatus(
  facts: GroupFacts,
  { message, progress }: NonNullable<GroupFacts['copy']>,
  timeText: (ms: number) => string,
): DeliveryStatus {
  const { group } = facts
  const { properties, queueOffset, reconsumeTimes: retries, storeTimestamp, topic } = message
  if (isDlqTopic(topic)) return deadLetterStatus(facts, message, timeText)
  const cause = properties.has(COPIED_FROM)
    ? 'It was a dead letter and was redriven.'
    : `It has failed ${countText(retries, 'time')}.`
  const retrying = { state: 'retrying', retries, command: ternmqCommand('group', 'queues', group) } as const
  if (topic === SystemTopic.SCHEDULE) {
    const finding = `${cause} The next retry waits for its delay since ${timeText(storeTimestamp)}.`
    return {
      ...retrying,
      finding,
      command: ternmqCommand('delay', 'list', '--topic', properties.get(PropertyName.REAL_TOPIC) ?? ''),
    }
  }
  if (progress.heldUntilMs !== undefined)
    return { ...retrying, finding: `${cause} ${unackedText(progress.heldUntilMs, timeText)}` }
  const { committed = 0, resetMs } = progress
  if (committed > queueOffset && resetMs !== undefined)
    return {
      state: 'skipped',
      retries,
      finding: `${cause} The offset of ${topic} was reset over its retry at ${timeText(resetMs)}.`,
    }
  if (committed > queueOffset)
    return {
      state: facts.isSearched ? 'consumed' : 'unknown',
      retries,
      finding: `${cause} The group's offset is past its last retry.`,
    }
  const blocked = disabledGroupStatus(facts) ?? noSubscriberStatus(facts)
  const ahead = progress.committed === undefined ? undefined : queueOffset - committed
  return {
    ...retrying,
    ahead,
    finding: `${cause} It waits in ${topic}.${blocked ? ` ${blocked.finding}` : ''}`,
  }
}

function deadLetterStatus(
  facts: GroupFacts,
  letter: MessageExt,
  timeText: (ms: number) => string,
): DeliveryStatus {
  const { group, moved } = facts
  const id = letter.properties.get(PropertyName.UNIQ_KEY) ?? ''
  // Show only the dead letter's cause code, not its reason text, which a consumer wrote and is untrusted.
  const { cause } = reasonOf(letter.properties)
  const finding = `The group has failed to handle it. It became a dead letter at ${timeText(letter.storeTimestamp)} (cause: ${cause}).`
  const dead = { state: 'deadLetter', retries: letter.reconsumeTimes } as const
  if (!moved) return { ...dead, finding, command: ternmqCommand('dlq', 'redrive', group, '--id', id) }
  const place = `queue ${moved.queueId} at offset ${moved.queueOffset}`
  return {
    ...dead,
    finding: `${finding} It was redriven to the topic, into ${place}.`,
    command: explainCommand(facts, moved),
  }
}

function disabledGroupStatus({ found, group, isEnabled, progress }: GroupFacts): DeliveryStatus | undefined {
  const { topic } = found.message
  if (!isEnabled)
    return {
      state: 'disabled',
      finding: 'The group is disabled, so it gets no messages.',
      command: ternmqCommand('group', 'config', group),
    }
  if (progress.isReadable !== false) return undefined
  return {
    state: 'disabled',
    finding: `The group may not read ${topic}.`,
    command: ternmqCommand('group', 'readable', group, topic),
  }
}

function noSubscriberStatus(facts: GroupFacts): DeliveryStatus | undefined {
  const { found, group, members } = facts
  const command = ternmqCommand('group', 'members', group)
  if (!members || members.connections.length === 0)
    return {
      state: 'noMembers',
      finding: 'No member of the group is connected.',
      command: ternmqCommand('group', 'queues', group),
    }
  // An empty subscription table proves nothing, because consumers that pull manually may declare none.
  if (subscriptionOf(facts) || members.subscriptionTable.size === 0) return undefined
  return { state: 'noMembers', finding: `No connected member subscribes to ${found.message.topic}.`, command }
}

function conflictingMembersStatus(
  { found, group, members }: GroupFacts,
  kinds: readonly string[],
): DeliveryStatus | undefined {
  const { topic } = found.message
  const isOfTopic = (text: string): boolean =>
    [` filters ${topic} by `, ` to ${topic}, but `].some((part) => text.includes(part))
  const contradiction = members?.contradictions?.find(
    ({ kind, text }) => kinds.includes(kind) && isOfTopic(text),
  )
  if (!contradiction) return undefined
  return {
    state: 'contradiction',
    finding: `The members disagree, so the group may miss it: ${contradiction.text}.`,
    command: ternmqCommand('group', 'members', group),
  }
}

/** Returns the status if the group's filter excludes the message. `more` is appended to the finding. */
function filteredStatus(facts: GroupFacts, more: string): DeliveryStatus | undefined {
  const { found, group, members, progress } = facts
  const subscription = subscriptionOf(facts)
  if (!subscription) return undefined
  const { expression, isSql } = subscription
  try {
    if (subscriptionFilter(isSql ? { sql: expression } : { tags: expression })(found.message))
      return undefined
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    return { state: 'unknown', finding: `The group's filter ${quotedExcerpt(expression)} is invalid.${more}` }
  }
  const tag = found.message.properties.get(PropertyName.TAGS)
  const what = isSql
    ? 'its properties'
    : tag === undefined
      ? 'a message without a tag'
      : `its tag ${quotedExcerpt(tag)}`
  const which = progress.isFilterEarlier ? 'earlier ' : members ? '' : 'last '
  return {
    state: 'filtered',
    finding: `The group's ${which}filter ${quotedExcerpt(expression)} does not match ${what}.${more}`,
    command: members && ternmqCommand('group', 'members', group),
  }
}

function subscriptionOf({
  found,
  members,
  progress,
}: GroupFacts): { expression: string; isSql: boolean } | undefined {
  const declared = progress.isFilterEarlier ? undefined : members?.subscriptionTable.get(found.message.topic)
  const { expression = declared?.subString, expressionType = declared?.expressionType } = progress
  return expression === undefined ? undefined : { expression, isSql: expressionType === ExpressionType.SQL92 }
}

function unackedText(untilMs: number, timeText: (ms: number) => string): string {
  return `A member has received it, but has not acknowledged it. It is delivered again at ${timeText(untilMs)}.`
}

function explainCommand({ found, group }: GroupFacts, { topic, queueId, queueOffset }: MessageExt): string {
  const place = ['--broker', found.broker, '--queue', String(queueId), '--offset', String(queueOffset)]
  return ternmqCommand('message', 'explain', topic, ...place, '--group', group)
}

function quotedExcerpt(text: string): string {
  return `"${text.length > SHOWN_LENGTH_MAX ? `${text.slice(0, SHOWN_LENGTH_MAX)}…` : text}"`
}
