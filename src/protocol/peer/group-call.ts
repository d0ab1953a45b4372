// TERN_CALL_GROUP carries any call of a protocol to the leader of another group. An error response means that no
// handler ran. Otherwise the first byte of the body says what follows: 0 for the result, 1 for a `CallFailure` as JSON.

import type { CommandParts } from '../frame/remoting-command.ts'
import type { Handler } from '../frame/request.ts'
import { RequestCode } from '../frame/request-code.ts'
import { JsonFields } from '../json/json-fields.ts'
import type { PeerCall } from './peer-call.ts'

const [RESULT, FAILURE] = [Buffer.of(0), Buffer.of(1)]

/** The error of a handler: a `kind` of MqError, or a `code` of the protocol. */
export interface CallFailure {
  readonly message: string
  readonly kind: string | undefined
  readonly code: number | undefined
}

interface GroupCallTarget {
  /** Returns the codec of the call with this request code. Throws if this broker does not serve the call now. */
  kindOf(code: number): PeerCall<unknown, unknown>
  /** Runs the call's handler, and waits for the Raft commit if the result needs that. */
  handle(kind: PeerCall<unknown, unknown>, call: unknown, withinMs: number): Promise<unknown>
  failureOf(error: unknown): CallFailure
}

export function encodeGroupCall<Call>(
  kind: PeerCall<Call, unknown>,
  call: Call,
  withinMs: number,
): Omit<CommandParts, 'opaque'> {
  const encoded = kind.encode(call)
  const extFields = { ...encoded.extFields, call: String(kind.code), withinMs: String(Math.ceil(withinMs)) }
  return { ...encoded, extFields, code: RequestCode.TERN_CALL_GROUP }
}

/** Decodes the response of another broker group. @throws the error of `errorOf`; MqError badBody */
export function decodeGroupResult<Result>(
  kind: PeerCall<unknown, Result>,
  body: Buffer,
  errorOf: (failure: CallFailure) => Error,
): Result {
  if (body[0] === RESULT[0]) return kind.decodeResult(body.subarray(1))
  const fields = JsonFields.ofBody(body.subarray(1), 'the error of another group')
  throw errorOf({
    message: fields.text('message'),
    kind: fields.optionalText('kind'),
    code: fields.optionalInteger('code'),
  })
}

export function groupCallHandler(callee: GroupCallTarget): Handler {
  return async (request) => {
    const kind = callee.kindOf(request.integer('call'))
    let parts: Buffer[]
    try {
      parts = [
        RESULT,
        kind.encodeResult(await callee.handle(kind, kind.decode(request), request.integer('withinMs'))),
      ]
    } catch (error) {
      parts = [FAILURE, Buffer.from(JSON.stringify(callee.failureOf(error)))]
    }
    return { body: Buffer.concat(parts), isCommitted: true }
  }
}
