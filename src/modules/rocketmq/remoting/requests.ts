import type { AdminCall } from '../../../auth/requests/admin-call.ts'
import type { DeclarationOf, RequestDeclaration } from '../../../auth/requests/declaration.ts'
import { MqError } from '../../../base/errors.ts'
import { namesrvConfigRequests } from '../../../nameserver/config-handlers.ts'
import { kvRequests } from '../../../nameserver/kv-handlers.ts'
import { registrationRequests } from '../../../nameserver/routes/broker-handlers.ts'
import { routeRequests } from '../../../nameserver/routes/route-handlers.ts'
import { namesrvTopicRequests } from '../../../nameserver/routes/topic-handlers.ts'
import { RequestCode, type RequestCodeName, requestCodeName } from '../../../protocol/frame/request-code.ts'
import { authAdminRequests } from '../../../security/requests/auth-admin.ts'
import { plainAclAdminRequests } from '../../../security/requests/plain-acl-admin.ts'
import { alertRequests } from './admin/alert-requests.ts'
import { brokerInfoRequests } from './admin/broker-info.ts'
import { catalogueRequests } from './admin/catalogue-requests.ts'
import { coldReadRequests } from './admin/cold-read-requests.ts'
import { brokerConfigRequests } from './admin/config-requests.ts'
import { groupRequests } from './admin/groups.ts'
import { importRequests } from './admin/import-requests.ts'
import { messageRequests } from './admin/messages.ts'
import { pendingRequests } from './admin/pending-requests.ts'
import { permissionTestRequests } from './admin/permission-test.ts'
import { progressRequests } from './admin/progress-requests.ts'
import { protocolRequests } from './admin/protocol-requests.ts'
import { reportRequests } from './admin/report-requests.ts'
import { roleRequests } from './admin/role-requests.ts'
import { tierRequests } from './admin/tier-requests.ts'
import { topicRequests } from './admin/topics.ts'
import { trendRequests } from './admin/trend-requests.ts'
import { upgradeRequests } from './admin/upgrade-request.ts'
import { historyRequests } from './audit/history-requests.ts'
import { assignmentRequests } from './clients/assignments.ts'
import { clientRequests } from './clients/clients.ts'
import { connectionRequests } from './clients/connections.ts'
import { peerRequests } from './clients/peer-requests.ts'
import { relayRequests } from './clients/relay-requests.ts'
import { ackRequests } from './consume/ack-requests.ts'
import { lockRequests } from './consume/locks.ts'
import { offsetRequests } from './consume/offsets.ts'
import { popMessageRequests } from './consume/pop.ts'
import { popPollingRequests } from './consume/pop-polling.ts'
import { popQueryRequests } from './consume/pop-queries.ts'
import { pullRequests } from './consume/pull.ts'
import { retryRequests } from './consume/retry.ts'
import { liteRequests } from './lite/lite-requests.ts'
import { memberRequests } from './member/member-requests.ts'
import { endTransactionRequests } from './send/end-transaction.ts'
import { recallRequests } from './send/recall.ts'
import { replyRequests } from './send/replies.ts'
import { sendRequests } from './send/send.ts'
import { unsupportedRequests } from './unsupported-requests.ts'

/** The request declarations of all handler files. A Raft member needs them even while it has no broker. */
const declarationFamilies = [
  namesrvConfigRequests,
  kvRequests,
  registrationRequests,
  routeRequests,
  namesrvTopicRequests,
  alertRequests,
  tierRequests,
  trendRequests,
  authAdminRequests,
  brokerInfoRequests,
  catalogueRequests,
  coldReadRequests,
  brokerConfigRequests,
  groupRequests,
  importRequests,
  messageRequests,
  pendingRequests,
  permissionTestRequests,
  plainAclAdminRequests,
  progressRequests,
  protocolRequests,
  reportRequests,
  roleRequests,
  topicRequests,
  upgradeRequests,
  historyRequests,
  assignmentRequests,
  clientRequests,
  connectionRequests,
  peerRequests,
  relayRequests,
  ackRequests,
  liteRequests,
  lockRequests,
  offsetRequests,
  popPollingRequests,
  popQueryRequests,
  popMessageRequests,
  pullRequests,
  retryRequests,
  memberRequests,
  endTransactionRequests,
  recallRequests,
  replyRequests,
  sendRequests,
] as const

type NamesOf<Family> = Family extends unknown ? keyof Family : never

/** This type makes the compiler report each request code that has no declaration. */
const unsupported: Record<
  Exclude<RequestCodeName, NamesOf<(typeof declarationFamilies)[number]>>,
  RequestDeclaration
> = unsupportedRequests

const byCode = new Map<number, RequestDeclaration>()
const supportedCodes = new Set<number>()
for (const family of [...declarationFamilies, unsupported]) {
  for (const [name, declaration] of Object.entries(family)) {
    const code = RequestCode[name as RequestCodeName]
    if (byCode.has(code)) throw new MqError('internal', `request ${name} has two declarations`)
    byCode.set(code, declaration)
    if (family !== unsupported) supportedCodes.add(code)
  }
}

/** Declares a server's requests: those of the remoting gateway, and the modules' admin calls. */
export class RequestTable {
  readonly #calls = new Map<number, AdminCall>()

  /** @throws MqError internal if two requests have the same code */
  constructor(calls: readonly AdminCall[] = []) {
    for (const call of calls) {
      const other = this.nameOf(call.code)
      if (other)
        throw new MqError('internal', `requests ${other} and ${call.name} both have the code ${call.code}`)
      this.#calls.set(call.code, call)
    }
  }

  /** Returns a request code's declaration. Undefined for an unknown code, which no user may send. */
  readonly declarationOf: DeclarationOf = (code) => byCode.get(code) ?? this.#calls.get(code)

  /** Returns a module's admin call. Undefined for the remoting gateway's own requests. */
  callOf(code: number): AdminCall | undefined {
    return this.#calls.get(code)
  }

  nameOf(code: number): string | undefined {
    return requestCodeName(code) ?? this.#calls.get(code)?.name
  }

  /** Whether a request code is declared next to a handler, rather than as unsupported. */
  isSupported(code: number): boolean {
    return supportedCodes.has(code) || this.#calls.has(code)
  }
}
