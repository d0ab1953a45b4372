import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import type { GroupQueue, ReadRange } from '../../broker/topics/offsets/slave-reads.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'

/** A consumer waits meanwhile. */
const REQUEST_MS_MAX = 1000

interface Parts {
  readonly client: Pick<RemotingClient, 'invoke'>
  readonly log: Logger
  /** `host:port` of the slaves. */
  readonly slaves: readonly string[]
}

/** Asks slaves what a group has read there. Those that do not respond in time are left out. */
export async function readAtSlaves(parts: Parts, queue: GroupQueue): Promise<readonly ReadRange[]> {
  return (await Promise.all(parts.slaves.map((slave) => readAt(parts, slave, queue)))).flat()
}

async function readAt(
  { client, log }: Parts,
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
