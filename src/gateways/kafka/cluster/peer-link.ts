// A call between groups is a TERN_CALL_GROUP with the code of its kind in the field `call`. The body of the response:
//
//     0  result
//     1  JSON with `message`, and the `code` of a Refusal or the `kind` of an MqError
//
// An error response means that no handler ran.

import { type ErrorKind, errorKinds, MqError, messageOf } from '../../../base/errors.ts'
import type { GroupCalls } from '../../../cluster/catalogue/group-calls.ts'
import { PeerRefusal } from '../../../cluster/peer-calls.ts'
import type { Request, Response } from '../../../protocol/frame/request.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import type { PeerCall } from '../../../protocol/peer/peer-call.ts'
import { Refusal } from '../refusal.ts'
import type { Peers } from '../state/peers.ts'

const [RESULT, ERROR] = [Buffer.of(0), Buffer.of(1)]

export type Wire = Pick<GroupCalls, 'invokeAtLeader'>

/** Sends the calls of `Peers` to other brokers. */
export class PeerLink {
  readonly #cluster: { readonly groups: Wire | undefined }

  constructor(cluster: { readonly groups: Wire | undefined }) {
    this.#cluster = cluster
  }

  async call<Call, Result>(
    group: string,
    kind: PeerCall<Call, Result>,
    call: Call,
    timeoutMs: number,
  ): Promise<Result> {
    const wire = this.#cluster.groups
    if (!wire) throw new MqError('busy', `this broker cannot reach the leader of ${group} yet`)
    const encoded = kind.encode(call)
    const extFields = {
      ...encoded.extFields,
      call: String(kind.code),
      withinMs: String(Math.ceil(timeoutMs)),
    }
    const body = await wire
      .invokeAtLeader(group, { ...encoded, extFields, code: RequestCode.TERN_CALL_GROUP }, timeoutMs)
      .catch((cause) => {
        const isUnhandled =
          cause instanceof PeerRefusal || (cause instanceof MqError && cause.kind === 'busy')
        throw new MqError(
          isUnhandled ? 'busy' : 'timeout',
          `a call to ${group} has failed: ${messageOf(cause)}`,
          { cause },
        )
      })
    if (body[0] === RESULT[0]) return kind.decodeResult(body.subarray(1))
    throw errorIn(JsonFields.ofBody(body.subarray(1), 'the error of another group'))
  }
}

/** @throws MqError busy */
export async function respondToPeer(peers: Peers, request: Request): Promise<Response> {
  const { kind } = peers.servedBy(request.integer('call'))
  try {
    const result = await peers.call(peers.own, kind, kind.decode(request), request.integer('withinMs'))
    return { body: Buffer.concat([RESULT, kind.encodeResult(result)]), isCommitted: true }
  } catch (error) {
    const text = JSON.stringify({
      message: messageOf(error),
      code: error instanceof Refusal ? error.code : undefined,
      kind: error instanceof MqError ? error.kind : undefined,
    })
    return { body: Buffer.concat([ERROR, Buffer.from(text)]), isCommitted: true }
  }
}

function errorIn(fields: JsonFields): Error {
  const [message, kind = ''] = [fields.text('message'), fields.optionalText('kind')]
  if (fields.has('code')) return new Refusal(fields.integer('code'), message)
  return new MqError(Object.hasOwn(errorKinds, kind) ? (kind as ErrorKind) : 'internal', message)
}
