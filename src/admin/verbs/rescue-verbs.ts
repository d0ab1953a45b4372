import { Partitioning, partitionerOption } from '../dialects/partitioning.ts'
import { assertGroupExists, clientCount } from '../groups/group-progress.ts'
import { backlogsOf, rescue } from '../messages/resend/backlog-rescue.ts'
import { checkTarget } from '../messages/resend/rescue-target.ts'
import { flag, integer, optionalInteger, required, text } from '../option.ts'
import { countText } from '../output/rows.ts'
import { type Row, table, type Verb, verb } from '../verb.ts'

const RATE_RANGE = { min: 1, max: 1_000_000 }

const move = verb('group', 'rescue', {
  about: 'move the unread messages of a group to a topic with more queues',
  empty: ({ topic }) => `Topic ${topic} has no queues.`,
  options: {
    group: required('group', 'name of the group. Stop its clients first'),
    topic: required('topic', 'name of the topic'),
    into: text('topic', 'topic to move to (default: <topic>-rescue)'),
    queues: integer(32, { min: 1, max: 65_536 }, 'queues of that topic per broker, if it is created'),
    partitioner: partitionerOption,
    rate: optionalInteger(RATE_RANGE, 'messages per second'),
    force: flag('continue although clients of the group are connected'),
    dryRun: flag('only show the numbers of messages'),
  },
  positional: ['group', 'topic'],
  api: { changes: true, rows: 'RescuedQueue' },
  mcp: {
    about:
      'Moves the unread messages of a group to a topic with more queues, so that more members can work on them. The group must then subscribe to that topic too.',
  },
  async run(context, input) {
    const { dialects, spelling } = context
    const { group, topic, queues, rate, force } = input
    const into = input.into ?? spelling.stored('topic', `${spelling.shownName('topic', topic)}-rescue`)
    const partitioning = new Partitioning(dialects, input.partitioner)
    const columns = ['broker', 'queue', 'from', 'to', 'moved', 'skipped']
    await assertGroupExists(context.cluster, group, {})
    const readable = await context.cluster.readableBrokersOf(topic)
    await checkTarget(context, { group, topic, into, isChosen: input.into !== undefined }, readable)
    if (input.dryRun) {
      const brokers = context.cluster.changeableBrokers(readable)
      const backlogs = await backlogsOf(context, input, brokers)
      if (!force && (await clientCount(context.cluster, group, {})) > 0)
        context.warn(`consumers of ${group} are connected. The rescue needs them stopped, or --force`)
      return table(
        backlogs.map(({ queue, from, end }) => {
          return { broker: queue.brokerName, queue: queue.queueId, from, to: end, messages: end - from }
        }),
      )
    }
    const order = { group, topic, into, queueCount: queues, partitioning, rate, isForced: force }
    const { rows, consumed, isHeld } = await rescue(context, order)
    if (context.signal.aborted)
      return {
        ...table(rows, columns),
        failure: 'The rescue was interrupted. Run it again to move the rest.',
      }
    const note =
      consumed === 0
        ? movedText(rows, { group, into, isHeld })
        : `Group ${group} has already consumed ${consumed} of these messages in ${into}. To consume them again: ternmq offset reset ${group} ${into} --to earliest`
    return table(rows, columns, note)
  },
})

/** The command `ternmq group rescue`, which moves a group's backlog to another topic. */
export const rescueVerbs: readonly Verb[] = [move]

function movedText(
  rows: readonly Row[],
  { group, into, isHeld }: { group: string; into: string; isHeld: boolean },
): string {
  const sumOf = (column: string): number => rows.reduce((sum, row) => sum + Number(row[column]), 0)
  const [moved, skipped] = [sumOf('moved'), sumOf('skipped')]
  if (moved === 0 && isHeld) return `No unread message of group ${group} can be moved now.`
  if (moved + skipped === 0) return `Group ${group} has no unread messages.`
  const text =
    moved === 0 ? `All messages are already in ${into}.` : `Moved ${countText(moved, 'message')} to ${into}.`
  return `${text} Subscribe ${group} to that topic as well.`
}
