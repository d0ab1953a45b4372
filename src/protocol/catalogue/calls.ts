import { MqError } from '../../base/errors.ts'
import type { HandlersByCode } from '../frame/request.ts'
import { RequestCode, requestCodeName } from '../frame/request-code.ts'
import { JsonFields, REQUEST_BODY } from '../json/json-fields.ts'
import type { PeerCall } from '../peer/peer-call.ts'
import { readCommit, readCommitResult } from './commit.ts'
import { type CataloguePosition, readPage, readPosition } from './entry.ts'
import { readOverview } from './overview.ts'
import { readStatus } from './status.ts'

/** How far a follower of the catalogue (a broker group's leader, or another watching process) has applied it. */
export type FollowerReport = {
  readonly name: string
  readonly isGroup: boolean
  /** The catalogue follower's address. Empty for a follower that catalogue changes do not wait for. */
  readonly address: string
  readonly applied: number
  readonly isCleared: boolean
  readonly problem: string
}

/** Request for the catalogue entries after `from`. It waits up to `waitMs` for new ones. */
export type ReadCall = {
  readonly from: CataloguePosition
  readonly kinds?: readonly string[] | undefined
  /** Highest feature level that the caller supports. Without it, a 0.12.0 keeper group reports level 7 instead of 8. */
  readonly level?: number | undefined
  readonly waitMs: number
  readonly report?: FollowerReport | undefined
}

/** Request for the catalogue's newest revision. `group` is empty if a watcher sends it. */
export type HeadCall = { readonly from: CataloguePosition; readonly group: string }

/** The catalogue's newest revision. `conflict` says why the caller's copy cannot continue, or is empty. */
export type CatalogueHead = {
  readonly revision: number
  readonly conflict: string
  readonly isRemoved: boolean
}

export type AwaitCall = { readonly revision: number; readonly isForAll: boolean }

/** Result of waiting for a catalogue revision to spread. `missed`: followers that may serve clients without it. */
export type AwaitResult = { readonly missed: readonly string[] }

/** Request in which the keeper group's leader, at `address`, asks a broker for a catalogue revision. */
export type ProbeCall = {
  readonly clusterId: string
  readonly revision: number
  readonly keeper: string
  readonly address: string
}

export const READ_CATALOGUE = jsonCall(
  RequestCode.TERN_READ_CATALOGUE,
  (fields): ReadCall => ({
    from: readPosition(fields.object('from')),
    kinds: fields.has('kinds') ? fields.texts('kinds') : undefined,
    waitMs: fields.integer('waitMs'),
    report: fields.has('report') ? readReport(fields.object('report')) : undefined,
  }),
  readPage,
)

export const GET_CATALOGUE_HEAD = jsonCall(
  RequestCode.TERN_GET_CATALOGUE_HEAD,
  (fields): HeadCall => ({ from: readPosition(fields.object('from')), group: fields.text('group') }),
  (fields): CatalogueHead => ({
    revision: fields.integer('revision'),
    conflict: fields.text('conflict'),
    isRemoved: fields.flag('isRemoved'),
  }),
)

export const COMMIT_CATALOGUE = jsonCall(RequestCode.TERN_COMMIT_CATALOGUE, readCommit, readCommitResult)

export const AWAIT_CATALOGUE = jsonCall(
  RequestCode.TERN_AWAIT_CATALOGUE,
  (fields): AwaitCall => ({ revision: fields.integer('revision'), isForAll: fields.flag('isForAll') }),
  (fields): AwaitResult => ({ missed: fields.texts('missed') }),
)

export const PROBE_CATALOGUE = jsonCall(
  RequestCode.TERN_PROBE_CATALOGUE,
  (fields): ProbeCall => ({
    clusterId: fields.text('clusterId'),
    revision: fields.integer('revision'),
    keeper: fields.text('keeper'),
    address: fields.text('address'),
  }),
  readStatus,
)

/** Returns the state of all broker groups and watchers. Only the keeper group answers a forwarded call. */
export const GET_CATALOGUE_OVERVIEW = jsonCall(
  RequestCode.TERN_GET_CATALOGUE_OVERVIEW,
  (fields) => ({ isForwarded: fields.flag('isForwarded', false) }),
  readOverview,
)

/** Returns a page of the entries of one kind, from any broker's copy of the catalogue. */
export const LIST_CATALOGUE = jsonCall(
  RequestCode.TERN_LIST_CATALOGUE,
  (fields) => ({ kind: fields.text('kind'), after: fields.integer('after') }),
  readPage,
)

/** Defines a broker-to-broker request whose body and result are JSON objects. */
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
): HandlersByCode {
  return { [kind.code]: async (request) => ({ body: kind.encodeResult(await handle(kind.decode(request))) }) }
}

function readReport(fields: JsonFields): FollowerReport {
  return {
    name: fields.text('name'),
    isGroup: fields.flag('isGroup'),
    address: fields.text('address'),
    applied: fields.integer('applied'),
    isCleared: fields.flag('isCleared'),
    problem: fields.text('problem'),
  }
}
