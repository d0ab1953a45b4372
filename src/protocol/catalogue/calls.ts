import { MqError } from '../../base/errors.ts'
import type { HandlerFamily } from '../frame/request.ts'
import { RequestCode, requestCodeName } from '../frame/request-code.ts'
import { JsonFields, REQUEST_BODY } from '../json/json-fields.ts'
import type { PeerCall } from '../peer/peer-call.ts'
import { readCommit, readCommitted } from './commit.ts'
import { type Position, readPage, readPosition } from './entry.ts'
import { readOverview } from './overview.ts'
import { readStatus } from './status.ts'

/** The progress of a group's leader or of a watcher. */
export type Report = {
  readonly name: string
  readonly isGroup: boolean
  /** Empty for a watcher that no change waits for. */
  readonly address: string
  readonly applied: number
  readonly isCleared: boolean
  readonly problem: string
}

/** See `Keeper.page`. */
export type ReadCall = {
  readonly from: Position
  readonly kinds?: readonly string[] | undefined
  /** The feature level of a watcher's program. Without it, a keeper of 0.12.0 reports level 7 instead of 8. */
  readonly level?: number | undefined
  readonly waitMs: number
  readonly report?: Report | undefined
}

/** `group` is empty for a watcher. */
export type HeadCall = { readonly from: Position; readonly group: string }

/** `conflict` says why the caller's copy cannot continue. Otherwise it is empty. */
export type Head = { readonly revision: number; readonly conflict: string; readonly isRemoved: boolean }

export type ReachCall = { readonly revision: number; readonly isForAll: boolean }

/** Each text names a group or watcher that may serve clients without the revision. */
export type Reached = { readonly missed: readonly string[] }

/** The keeper's leader at `address` asks a broker for a revision. */
export type Probe = {
  readonly clusterId: string
  readonly revision: number
  readonly keeper: string
  readonly address: string
}

export const READ = jsonCall(
  RequestCode.TERN_READ_CATALOGUE,
  (fields): ReadCall => ({
    from: readPosition(fields.object('from')),
    kinds: fields.has('kinds') ? fields.texts('kinds') : undefined,
    waitMs: fields.integer('waitMs'),
    report: fields.has('report') ? readReport(fields.object('report')) : undefined,
  }),
  readPage,
)

export const HEAD = jsonCall(
  RequestCode.TERN_GET_CATALOGUE_HEAD,
  (fields): HeadCall => ({ from: readPosition(fields.object('from')), group: fields.text('group') }),
  (fields): Head => ({
    revision: fields.integer('revision'),
    conflict: fields.text('conflict'),
    isRemoved: fields.flag('isRemoved'),
  }),
)

export const COMMIT = jsonCall(RequestCode.TERN_COMMIT_CATALOGUE, readCommit, readCommitted)

export const REACH = jsonCall(
  RequestCode.TERN_AWAIT_CATALOGUE,
  (fields): ReachCall => ({ revision: fields.integer('revision'), isForAll: fields.flag('isForAll') }),
  (fields): Reached => ({ missed: fields.texts('missed') }),
)

export const PROBE = jsonCall(
  RequestCode.TERN_PROBE_CATALOGUE,
  (fields): Probe => ({
    clusterId: fields.text('clusterId'),
    revision: fields.integer('revision'),
    keeper: fields.text('keeper'),
    address: fields.text('address'),
  }),
  readStatus,
)

/** Only the keeper responds to a forwarded call. */
export const OVERVIEW = jsonCall(
  RequestCode.TERN_GET_CATALOGUE_OVERVIEW,
  (fields) => ({ isForwarded: fields.flag('isForwarded', false) }),
  readOverview,
)

/** Returns a page of one kind from the copy of any broker. */
export const LIST = jsonCall(
  RequestCode.TERN_LIST_CATALOGUE,
  (fields) => ({ kind: fields.text('kind'), after: fields.integer('after') }),
  readPage,
)

/** Returns the format of a request whose body and result are JSON objects. */
export function jsonCall<Call, Result>(
  code: number,
  readCall: (fields: JsonFields) => Call,
  readResult: (fields: JsonFields) => Result,
): PeerCall<Call, Result> {
  const name = requestCodeName(code) ?? String(code)
  return {
    code,
    encode: (call) => ({ body: Buffer.from(JSON.stringify(call)) }),
    decode: ({ body }) => readCall(JsonFields.ofLimitedBody(body, name, REQUEST_BODY)),
    encodeResult: (result) => Buffer.from(JSON.stringify(result)),
    decodeResult: (body) => readResult(JsonFields.ofBody(body, name)),
    unserved: () => {
      throw new MqError('notSupported', `this broker does not serve ${name}`)
    },
  }
}

export function handlerOf<Call, Result>(
  kind: PeerCall<Call, Result>,
  handle: (call: Call) => Result | Promise<Result>,
): HandlerFamily {
  return { [kind.code]: async (request) => ({ body: kind.encodeResult(await handle(kind.decode(request))) }) }
}

function readReport(fields: JsonFields): Report {
  return {
    name: fields.text('name'),
    isGroup: fields.flag('isGroup'),
    address: fields.text('address'),
    applied: fields.integer('applied'),
    isCleared: fields.flag('isCleared'),
    problem: fields.text('problem'),
  }
}
