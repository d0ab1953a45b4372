import { Caller } from '../../../../access/caller.ts'
import type { Access } from '../../../../auth/policy.ts'
import type { AuditRule } from '../../../../auth/requests/declaration.ts'
import { MqError, messageOf } from '../../../../base/errors.ts'
import { SMALL_BODY_BYTES } from '../../../../base/long-requests.ts'
import { runToEnd, type Steps } from '../../../../base/steps.ts'
import type { AuditOutcome } from '../../../../protocol/body/audit-entries.ts'
import { KEPT_OUT_NAMESPACE } from '../../../../protocol/body/cluster-info.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import { reasonIfIgnored } from '../../../../protocol/frame/ignored-change.ts'
import type { Response } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode, responseCodeName } from '../../../../protocol/frame/response-code.ts'
import { ACCESS_KEY, LOGIN_CHECK } from '../../../../protocol/frame/signature.ts'
import { parseHolder, RAFT_GROUPS_NAMESPACE } from '../../../../protocol/model/group-lineage.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import type { BodyCheck, Watch, Watcher } from '../../../../remoting/request-dispatcher.ts'
import type { RequestGuardParts } from '../guard/request-guard.ts'
import type { RequestTable } from '../requests.ts'
import {
  bodyDetails,
  headerDetails,
  type Named,
  resultDetails,
  type SeenRequest,
  subjectText,
  undoneBy,
} from './entry-texts.ts'
import { isPullOfTool, isSendOfTool } from './tool-marks.ts'

const NO_BODY = Buffer.alloc(0)

const INCOMPLETE = 'an entry of the audit log lacks details'

export interface RequestAuditParts extends RequestGuardParts {
  readonly requests: RequestTable
  /** Whether the value of a setting is known to be no secret. */
  readonly showsSetting: (name: string) => boolean
}

/** Writes requests to the audit log as they are declared, when their outcome is known. */
export class RequestAudit implements Watcher {
  readonly #parts: RequestAuditParts
  /** Connections that have asked for the progress of a group. mqadmin does so before it commits offsets. */
  readonly #inspecting = new WeakSet<RemotingConnection>()

  constructor(parts: RequestAuditParts) {
    this.#parts = parts
  }

  watch(
    connection: RemotingConnection,
    header: HeaderScan,
    bodyAt: number,
    bodyEnd: number,
  ): Watch | undefined {
    if (connection.origin === undefined && !this.#mayGetEntry(connection, header)) return undefined
    const { code } = header
    const rule = this.#parts.declarationOf(code)?.audit ?? 'none'
    if (rule === 'none') return undefined
    // a check of a login is sent without a signature too, to learn whether there are users
    if (
      rule === 'lookups' &&
      (!this.#parts.access.authority || header.optionalText(LOGIN_CHECK) !== undefined)
    )
      return undefined
    const fields = header.fields()
    if (code === RequestCode.UPDATE_AND_GET_GROUP_FORBIDDEN && fields.readable === undefined) return undefined
    const isLarge = bodyEnd - bodyAt > SMALL_BODY_BYTES
    const isKept = rule === 'changes' && !isLarge
    const body = isKept ? Buffer.from(header.buffer.subarray(bodyAt, bodyEnd)) : NO_BODY
    return new WatchedRequest(this.#parts, connection, { code, fields, body, rule, isLarge })
  }

  /** Whether a request can get an entry although its connection has stated no origin. */
  #mayGetEntry(connection: RemotingConnection, header: HeaderScan): boolean {
    switch (header.code) {
      case RequestCode.SEND_MESSAGE_V2:
      case RequestCode.SEND_BATCH_MESSAGE:
      case RequestCode.SEND_MESSAGE:
        return isSendOfTool(header)
      case RequestCode.PULL_MESSAGE:
        return isPullOfTool(header)
      case RequestCode.UPDATE_CONSUMER_OFFSET:
        return this.#inspecting.has(connection)
      case RequestCode.GET_CONSUME_STATS:
        this.#inspecting.add(connection)
        return false
      case RequestCode.PUT_KV_CONFIG:
      case RequestCode.DELETE_KV_CONFIG:
        return !isRoutineKeyChange(header)
      default:
        return this.#parts.declarationOf(header.code)?.audit !== 'ofTools'
    }
  }
}

/** Whether brokers make such a change in normal operation. An entry that names another group can fence it. */
function isRoutineKeyChange(header: HeaderScan): boolean {
  const namespace = header.optionalText('namespace')
  if (namespace !== RAFT_GROUPS_NAMESPACE) return namespace === KEPT_OUT_NAMESPACE
  if (header.code === RequestCode.DELETE_KV_CONFIG) return false
  const value = header.optionalText('value') ?? ''
  const holder = value.length > SMALL_BODY_BYTES ? undefined : parseHolder(value)
  return holder?.replacedBy === '' && holder.replaces.length + holder.follows.length === 0
}

interface Watched extends SeenRequest {
  readonly rule: AuditRule
  readonly isLarge: boolean
}

class WatchedRequest implements Watch {
  readonly reading: BodyCheck | undefined
  readonly #parts: RequestAuditParts
  readonly #caller: Caller
  readonly #request: Watched
  #ofLargeBody: readonly Access[] = []
  /** What an undo has changed. Its request has only an id. */
  #undone: readonly Named[] = []
  #results: readonly string[] = []

  constructor(parts: RequestAuditParts, connection: RemotingConnection, request: Watched) {
    this.#parts = parts
    this.#request = request
    const { access, declarationOf, sources } = parts
    const source = {
      address: connection.address,
      via: connection.origin?.via ?? '',
      ...sources.of(connection),
    }
    // only a name that exists: another one may be a secret in the wrong field
    this.#caller = new Caller(access, source, access.authority?.principal(request.fields[ACCESS_KEY] ?? ''))
    const right =
      request.isLarge && request.rule === 'changes' ? declarationOf(request.code)?.right : undefined
    this.reading = typeof right === 'object' ? (body) => this.#read(right.ofBody(body)) : undefined
  }

  responded(response: Response): void {
    const { code = ResponseCode.SUCCESS, body, remark } = response
    const ignored = reasonIfIgnored(response)
    if (this.#request.code === RequestCode.TERN_UNDO_OFFSET_CHANGE) this.#undone = undoneBy(response)
    if (this.#request.rule === 'changes')
      this.#results = this.#orNothing(() =>
        resultDetails(response, this.#parts.requests.callOf(this.#request.code)?.deletedField),
      )
    if (this.#request.rule === 'secrets') {
      if (body?.includes('"password":')) this.#end('ok')
    } else if (ignored !== undefined) this.#end('failed', ignored)
    else if (code === ResponseCode.NO_PERMISSION) this.#end('refused', remark)
    else if (code === ResponseCode.SUCCESS || code === ResponseCode.QUERY_NOT_FOUND) this.#end('ok')
    else this.#end('failed', responseCodeName(code))
  }

  failed(error: unknown): void {
    const { rule } = this.#request
    if (rule === 'secrets') return
    if (!(error instanceof MqError)) this.#end('failed', 'internal')
    else if (error.kind === 'noPermission') this.#end('refused', error.message)
    else if (error.kind === 'notFound' && rule === 'reads') this.#end('ok')
    // the text of an error can quote the body
    else this.#end('failed', error.kind)
  }

  *#read(reading: Steps<readonly Access[]>): Steps {
    this.#ofLargeBody = yield* reading
  }

  #end(outcome: AuditOutcome, reason?: string): void {
    const { showsSetting } = this.#parts
    const { code, fields, rule } = this.#request
    if (rule === 'lookups' && outcome !== 'refused') return
    const isChange = rule === 'changes' || rule === 'secrets'
    const request = this.#parts.requests.nameOf(code) ?? String(code)
    const resources = this.#orNothing(() => this.#accesses())
    const secretOf = rule === 'secrets' ? fields.username : undefined
    const details = [
      ...(reason === undefined ? [] : [`(${reason})`]),
      // retries at other offsets would each get an entry
      ...(isChange || outcome === 'ok' ? headerDetails(this.#request) : []),
      ...this.#orNothing(() => bodyDetails(this.#request, showsSetting)),
      ...this.#results,
      ...(secretOf === undefined ? [] : [`secretOf=${secretOf}`]),
    ]
    const subject = subjectText(this.#request, [...resources, ...this.#undone])
    const entry = { request, subject, details: details.join(' '), outcome }
    this.#caller.audit(entry, isChange ? 'changes' : 'messages', { resources, secretOf })
  }

  #accesses(): readonly Access[] {
    const { access, clusterName, declarationOf } = this.#parts
    const { body, code, fields, isLarge, rule } = this.#request
    const right = declarationOf(code)?.right
    if (typeof right === 'object')
      return isLarge || rule !== 'changes' ? this.#ofLargeBody : runToEnd(right.ofBody(body))
    // an unknown user must not cause reads of the log
    const topicOfRecord =
      access.authority && this.#caller.user === undefined ? () => undefined : this.#parts.topicOfRecord
    return right?.({ field: (name) => fields[name], topicOfRecord, clusterName }) ?? []
  }

  /** A request that is not valid gets an entry too. Its handler has reported the error to the client. */
  #orNothing<Item>(read: () => readonly Item[]): readonly Item[] {
    try {
      return read()
    } catch (error) {
      this.#parts.access.host.log.debug(
        { error: error instanceof MqError ? error.kind : messageOf(error) },
        INCOMPLETE,
      )
      return []
    }
  }
}
