import { ClientError } from '../../client/client-error.ts'
import { isSystemGroup } from '../../protocol/model/names.ts'
import { type Cluster, isForbidden } from '../cluster/cluster.ts'
import { mapTogether } from '../cluster/many-requests.ts'
import { mustExist } from '../groups/group-progress.ts'
import { groupsOfTopic } from '../groups/topic-groups.ts'
import { groupFactsOf } from '../messages/group-facts.ts'
import { fateOf, type MessageFate } from '../messages/message-fate.ts'
import { byPosition } from '../messages/message-lookup.ts'
import type { FoundMessage } from '../messages/topic-scan.ts'
import { required, requiredInteger, text } from '../option.ts'
import { isoText } from '../output/rows.ts'
import { JsonOnly, type Row, table, type Verb, verb } from '../verb.ts'

/** Each group can have several copies of the message in memory. */
const GROUPS_TOGETHER = 4

/** `ternmq message explain` */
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
    const found = await byPosition({ cluster, warn }, input)
    if (input.group !== undefined) await mustExist(cluster, input.group, {}).catch(unlessForbidden)
    const groups = input.group === undefined ? await groupsOf(cluster, found) : [input.group]
    // the reader may be in another time zone
    const timeText = (ms: number): string => isoText(clock.localTime(ms), ms).replace(/\.\d{3}/, '')
    const fateIn = async (group: string): Promise<MessageFate> => {
      signal.throwIfAborted()
      try {
        return fateOf(await groupFactsOf(cluster, found, group), timeText)
      } catch (error) {
        if (!(error instanceof ClientError) || error.responseCode === undefined) throw error
        return { state: 'unknown', finding: `The broker does not report on this group: ${error.message}` }
      }
    }
    const fates = await mapTogether(
      groups,
      async (group) => ({ group, ...(await fateIn(group)) }),
      GROUPS_TOGETHER,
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

/** The list of groups requires the right to the cluster, which the rest does not. */
function unlessForbidden(error: unknown): void {
  if (!isForbidden(error)) throw error
}

async function groupsOf(cluster: Cluster, { address, message }: FoundMessage): Promise<string[]> {
  return (await groupsOfTopic(cluster, address, message.topic))
    .filter((group) => !isSystemGroup(group))
    .sort()
}
