import { Caller } from '../../../../access/caller.ts'
import type { Access } from '../../../../auth/policy.ts'
import { senderOf } from '../../../../auth/request-sender.ts'
import type { AuditRule } from '../../../../auth/requests/declaration.ts'
import { MqError, messageOf } from '../../../../base/errors.ts'
import { SMALL_BODY_BYTES } from '../../../../base/long-requests.ts'
import { runToEnd, type Steps } from '../../../../base/steps.ts'
import type { AuditOutcome } from '../../../../protocol/body/audit-entries.ts'
import { DUPLICATE_BROKERS_NAMESPACE } from '../../../../protocol/body/cluster-info.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import { reasonIfIgnored } from '../../../../protocol/frame/ignored-change.ts'
import type { Response } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode, responseCodeName } from '../../../../protocol/frame/response-code.ts'
import { LOGIN_CHECK } from '../../../../protocol/frame/signature.ts'
import { parseHolder, RAFT_GROUPS_NAMESPACE } from '../../../../protocol/model/group-lineage.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import type { BodyCheck, OutcomeListener, RequestObserver } from '../../../../remoting/request-dispatcher.ts'
import type { RequestGuardParts } from '../guard/request-guard.ts'
import type { RequestTable } from '../requests.ts'
import {
  bodyDetails,
  headerDetails,
  type NamedResource,
  type RequestSnapshot,
  resultDetails,
  subjectText,
  undoneResources,
} from './entry-texts.ts'
import { isPullOfTool, isSendOfTool } from './tool-marks.ts'

const NO_BODY = Buffer.alloc(0)

const INCOMPLETE_ENTRY_TEXT = 'an entry of the audit log lacks details'

export interface RequestAuditParts extends RequestGuardParts {
  readonly requests: RequestTable
  /** Whether a setting's value is known not to be a secret. */
  readonly showsSetting: (name: string) => boolean
}

/** Writes requests to the audit log by their declared audit rule, once their outcome is known. */
export class RequestAudit implements RequestObserver {
  readonly #parts: RequestAuditParts
  /** Connections that have asked for a group's progress. This identifies mqadmin, which does so before it commits. */
  readonly #progressReaders = new WeakSet<RemotingConnection>()

  constructor(parts: RequestAuditParts) {
    this.#parts = parts
  }

  watch(
    connection: RemotingConnection,
    header: HeaderScan,
    bodyAt: number,
    bodyEnd: number,
  ): OutcomeListener | undefined {
    if (connection.origin === undefined && !this.#mayGetEntry(connection, header)) return undefined
    const { code } = header
    const rule = this.#parts.declarationOf(code)?.audit ?? 'none'
    if (rule === 'none') return undefined
    // Skip login checks: tools also send them unsigned, to learn whether the server has users.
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

  /** Whether a request can get an audit entry although its connection has not identified itself as a tool. */
  #mayGetEntry(connection: RemotingConnection, header: HeaderScan): boolean {
    switch (header.code) {
      case RequestCode.SEND_MESSAGE_V2:
      case RequestCode.SEND_BATCH_MESSAGE:
      case RequestCode.SEND_MESSAGE:
        return isSendOfTool(header)
      case RequestCode.PULL_MESSAGE:
        return isPullOfTool(header)
      case RequestCode.UPDATE_CONSUMER_OFFSET:
        return this.#progressReaders.has(connection)
      case RequestCode.GET_CONSUME_STATS:
        this.#progressReaders.add(connection)
        return false
      case RequestCode.PUT_KV_CONFIG:
      case RequestCode.DELETE_KV_CONFIG:
        return !isRoutineKeyChange(header)
      default:
        return this.#parts.declarationOf(header.code)?.audit !== 'ofTools'
    }
  }
}

/** Whether brokers make this NameServer key-value change routinely. One that can fence another group is not routine. */
function isRoutineKeyChange(header: HeaderScan): boolean {
  const namespace = header.optionalText('namespace')
  if (namespace !== RAFT_GROUPS_NAMESPACE) return namespace === DUPLICATE_BROKERS_NAMESPACE
  if (header.code === RequestCode.DELETE_KV_CONFIG) return false
  const value = header.optionalText('value') ?? ''
  const holder = value.length > SMALL_BODY_BYTES ? undefined : parseHolder(value)
  return holder?.replacedBy === '' && holder.replaces.length + holder.follows.length === 0
}

interface RequestSnapshotWithRule extends RequestSnapshot {
  readonly rule: AuditRule
  readonly isLarge: boolean
}

class WatchedRequest implements OutcomeListener {
  readonly reading: BodyCheck | undefined
  readonly #parts: RequestAuditParts
  readonly #caller: Caller
  readonly #request: RequestSnapshotWithRule
  #largeBodyAccesses: readonly Access[] = []
  /** The topic and group that an undo has changed, from its response. The request has only an id. */
  #undoneResources: readonly NamedResource[] = []
  #resultDetails: readonly string[] = []

  constructor(parts: RequestAuditParts, connection: RemotingConnection, request: RequestSnapshotWithRule) {
    this.#parts = parts
    this.#request = request
    const { access, declarationOf, sources } = parts
    const source = {
      address: connection.address,
      via: connection.origin?.via ?? '',
      ...sources.of(connection),
    }
    // Log only a user name that exists: an unknown one may be a secret in the wrong field.
    this.#caller = new Caller(
      access,
      source,
      senderOf(access.authority, { optionalText: (name) => request.fields[name] }, connection),
    )
    const right =
      request.isLarge && request.rule === 'changes' ? declarationOf(request.code)?.right : undefined
    this.reading = typeof right === 'object' ? (body) => this.#read(right.ofBody(body)) : undefined
  }

  responded(response: Response): void {
    const { code = ResponseCode.SUCCESS, body, remark } = response
    const ignored = reasonIfIgnored(response)
    if (this.#request.code === RequestCode.TERN_UNDO_OFFSET_CHANGE)
      this.#undoneResources = undoneResources(response)
    if (this.#request.rule === 'changes')
      this.#resultDetails = this.#readOrEmpty(() =>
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
    // Log only the error's kind, because its text can quote the body.
    else this.#end('failed', error.kind)
  }

  *#read(reading: Steps<readonly Access[]>): Steps {
    this.#largeBodyAccesses = yield* reading
  }

  #end(outcome: AuditOutcome, reason?: string): void {
    const { showsSetting } = this.#parts
    const { code, fields, rule } = this.#request
    if (rule === 'lookups' && outcome !== 'refused') return
    const isChange = rule === 'changes' || rule === 'secrets'
    const request = this.#parts.requests.nameOf(code) ?? String(code)
    const resources = this.#readOrEmpty(() => this.#accesses())
    const secretOf = rule === 'secrets' ? fields.username : undefined
    const details = [
      ...(reason === undefined ? [] : [`(${reason})`]),
      // Omit the fields of failed reads, or retries at other offsets would each get their own entry.
      ...(isChange || outcome === 'ok' ? headerDetails(this.#request) : []),
      ...this.#readOrEmpty(() => bodyDetails(this.#request, showsSetting)),
      ...this.#resultDetails,
      ...(secretOf === undefined ? [] : [`secretOf=${secretOf}`]),
    ]
    const subject = subjectText(this.#request, [...resources, ...this.#undoneResources])
    const entry = { request, subject, details: details.join(' '), outcome }
    this.#caller.audit(entry, isChange ? 'changes' : 'messages', { resources, secretOf })
  }

  #accesses(): readonly Access[] {
    const { access, clusterName, declarationOf } = this.#parts
    const { body, code, fields, isLarge, rule } = this.#request
    const right = declarationOf(code)?.right
    if (typeof right === 'object')
      return isLarge || rule !== 'changes' ? this.#largeBodyAccesses : runToEnd(right.ofBody(body))
    // Do not look up a record's topic for an unknown user, so that unauthenticated requests cause no log reads.
    const topicOfRecord =
      access.authority && this.#caller.user === undefined ? () => undefined : this.#parts.topicOfRecord
    return right?.({ field: (name) => fields[name], topicOfRecord, clusterName }) ?? []
  }

  /** Returns no details if reading them fails, so that an invalid request still gets an audit entry. */
  #readOrEmpty<Item>(read: () => readonly Item[]): readonly Item[] {
    try {
      return read()
    } catch (error) {
      this.#parts.access.host.log.debug(
        { error: error instanceof MqError ? error.kind : messageOf(error) },
        INCOMPLETE_ENTRY_TEXT,
      )
      return []
    }
  }
}
