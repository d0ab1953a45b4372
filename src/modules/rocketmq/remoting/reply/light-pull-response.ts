import type { ReadPermit } from '../../../../broker/topics/view/read-permit.ts'
import { MASTER_ID } from '../../../../protocol/model/master-id.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import { responseCodeOf } from '../../../../remoting/response-code-of.ts'
import type { LightPullWaiter } from '../../model/lite/consume/light-pulls.ts'
import { pullCodeOf } from './pull-response.ts'

/** Writes the response to one pull from a lite topic or LMQ. */
export function lightPullResponse(
  peer: RemotingConnection,
  opaque: number,
  permit: ReadPermit | undefined,
): LightPullWaiter {
  return {
    peer,
    permit,
    pulled: ({ next, queue, records = [], status }) =>
      peer.respond(opaque, {
        code: pullCodeOf(status, next),
        remark: status,
        extFields: {
          suggestWhichBrokerId: String(MASTER_ID),
          nextBeginOffset: String(next),
          minOffset: String(queue.first),
          maxOffset: String(queue.end),
        },
        body: Buffer.concat(records),
      }),
    failed: (error) => peer.respond(opaque, { code: responseCodeOf(error.kind), remark: error.message }),
  }
}
