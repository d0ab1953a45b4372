import { ClientError } from '../../client/client-error.ts'
import { isSystemGroup } from '../../protocol/model/names.ts'
import { type Cluster, isForbidden } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { assertGroupExists } from '../groups/group-progress.ts'
import { groupsOfTopic } from '../groups/topic-groups.ts'
import { type DeliveryStatus, deliveryStatusOf } from '../messages/delivery-status.ts'
import { groupFactsOf } from '../messages/group-facts.ts'
import { findByQueueOffset } from '../messages/message-lookup.ts'
import type { FoundMessage } from '../messages/topic-scan.ts'
import { required, requiredInteger, text } from '../option.ts'
import { isoText } from '../output/rows.ts'
import { JsonOnly, type Row, table, type Verb, verb } from '../verb.ts'

/** Limits the consumer groups examined at once, as each can hold several copies of the message in memory. */
const CONCURRENT_GROUPS = 4

/** The command `ternmq message explain`: shows each consumer group's delivery status of one message. */
export const explainVerb: Verb = verb('message', 'explain', {
  about: 'show for each group whether it has consumed a message, and why not',
  empty: ({ topic }) => `No group subscribes to ${topic}, or has offsets in it.`,
  options: {
    topic: required('topic', 'name of the topic'),
    broker: text('broker', 'name of the broker, if several have the topic'),
    queue: requiredInteger({ min: 0, max: 65_536 }, 'id of the queue'),
    offset: requiredInteger({ min: 0, max: Number.MAX_SAFE_INTEGER }, 'offset in the queue'),
    group: text('group', 'only this group'),
  },
  positional: ['topic'],
  api: { changes: false, rows: 'MessageFate' },
  mcp: {
    about:
      'Shows for each group whether it has consumed a message, and if not, why. Take broker, queue and offset from message_find or message_browse.',
    paging: 'skip',
  },
  async run({ cluster, clock, signal, warn }, input) {
    const found = await findByQueueOffset({ cluster, warn }, input)
    if (input.group !== undefined) await assertGroupExists(cluster, input.group, {}).catch(ignoreForbidden)
    const groups = input.group === undefined ? await groupsOf(cluster, found) : [input.group]
    // Print times with their zone offset, because the reader may be in another time zone.
    const timeText = (ms: number): string => isoText(clock.localTime(ms), ms).replace(/\.\d{3}/, '')
    const fateIn = async (group: string): Promise<DeliveryStatus> => {
      signal.throwIfAborted()
      try {
        return deliveryStatusOf(await groupFactsOf(cluster, found, group), timeText)
      } catch (error) {
        if (!(error instanceof ClientError) || error.responseCode === undefined) throw error
        return { state: 'unknown', finding: `The broker does not report on this group: ${error.message}` }
      }
    }
    const fates = await mapConcurrently(
      groups,
      async (group) => ({ group, ...(await fateIn(group)) }),
      CONCURRENT_GROUPS,
    )
    const rows = fates.map(
      ({ group, state, ahead, retries, finding, command }): Row => ({
        group,
        state,
        ahead: new JsonOnly(ahead),
        retries: new JsonOnly(retries),
        finding,
        command,
      }),
    )
    return { ...table(rows, ['group', 'state', 'finding', 'command']), isProse: true }
  },
})

/** Ignores a permission error: listing groups needs a cluster-wide right that the rest of the command does not. */
function ignoreForbidden(error: unknown): void {
  if (!isForbidden(error)) throw error
}

async function groupsOf(cluster: Cluster, { address, message }: FoundMessage): Promise<string[]> {
  return (await groupsOfTopic(cluster, address, message.topic))
    .filter((group) => !isSystemGroup(group))
    .sort()
}
