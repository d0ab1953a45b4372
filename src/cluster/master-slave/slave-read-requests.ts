import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import type { GroupQueue, ReadRange } from '../../broker/topics/offsets/slave-reads.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'

/** Request timeout. It is short because a consumer waits meanwhile. */
const REQUEST_MS_MAX = 1000

interface SlaveReadParts {
  readonly client: Pick<RemotingClient, 'invoke'>
  readonly log: Logger
  /** `host:port` of the slaves. */
  readonly slaves: readonly string[]
}

/** Asks slaves what a consumer group has read from them. Skips slaves that do not respond in time. */
export async function readAtSlaves(parts: SlaveReadParts, queue: GroupQueue): Promise<readonly ReadRange[]> {
  return (await Promise.all(parts.slaves.map((slave) => readAt(parts, slave, queue)))).flat()
}

async function readAt(
  { client, log }: SlaveReadParts,
  slave: string,
  { group, queueId, topic }: GroupQueue,
): Promise<readonly ReadRange[]> {
  const fields = { group, topic, queueId: String(queueId) }
  try {
    const command = { code: RequestCode.TERN_GET_SLAVE_READS, extFields: fields }
    const { code, extFields } = await client.invoke(slave, command, REQUEST_MS_MAX)
    const { from, to } = extFields
    return code === ResponseCode.SUCCESS && from && to ? [{ from: Number(from), to: Number(to) }] : []
  } catch (error) {
    log.debug({ slave, error: messageOf(error) }, 'a slave did not tell what a group has read there')
    return []
  }
}
