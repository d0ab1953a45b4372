import type { Authority } from '../../auth/authority.ts'
import { MqError } from '../../base/errors.ts'
import type { Endpoint, Host } from '../../base/host.ts'
import { SparseLog } from '../../base/sparse-log.ts'
import type { Turn } from '../../base/turn.ts'
import type { NameServer } from '../../nameserver/name-server.ts'
import type { HandlerFamily } from '../../protocol/frame/request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { CLIENT_BODY_BYTES_MAX } from '../../protocol/json/json-fields.ts'
import { RemotingServer } from '../../remoting/remoting-server.ts'
import { RequestDispatcher } from '../../remoting/request-dispatcher.ts'
import type { ConnectionBudget } from '../../transport/connection-budget.ts'
import { auditLogHandlers } from './audit/history-requests.ts'
import { type AuditParts, RequestAudit } from './audit/request-audit.ts'
import { readableTopics } from './guard/readable-topics.ts'
import { RequestGuard } from './guard/request-guard.ts'
import type { Sources } from './guard/sources.ts'

/** A NameServer has no messages. */
const topicOfRecord = (): undefined => undefined

/** Serves a NameServer on a socket. */
export class NamesrvGateway {
  readonly #nameServer: NameServer
  readonly #host: Host
  readonly #clusterName: string
  readonly #sources: Sources
  readonly #dispatcher: RequestDispatcher
  readonly #server: RemotingServer

  /** @param parts its budget is shared by all listeners of the process */
  constructor(
    nameServer: NameServer,
    parts: { host: Host; turn: Turn; budget: ConnectionBudget; clusterName: string; audit: AuditParts },
  ) {
    this.#clusterName = parts.clusterName
    const { audit, host, turn, budget, clusterName } = parts
    this.#sources = audit.sources
    this.#nameServer = nameServer
    const { clock, net, log } = host
    const dispatcher = new RequestDispatcher(new SparseLog(log, clock))
    this.#host = host
    this.#dispatcher = dispatcher
    dispatcher.watcher = new RequestAudit({ ...audit, clusterName, topicOfRecord, log })
    dispatcher.add(auditLogHandlers(audit.auditLog, readableTopics(audit.authority, audit.sources)))
    // a registration contains all topics of a broker
    dispatcher.bodyBytesMax = (code) =>
      code === RequestCode.REGISTER_BROKER ? Number.POSITIVE_INFINITY : CLIENT_BODY_BYTES_MAX
    dispatcher.add(
      nameServer.handlers(async (peerId, question, timeoutMs) => {
        const connection = this.#server.connections.get(peerId)
        if (!connection) throw new MqError('connectionLost', `connection ${peerId} is closed`)
        return connection.invoke(question, timeoutMs)
      }),
    )
    this.#server = new RemotingServer({
      clock,
      net,
      log,
      turn,
      dispatcher,
      budget,
      onClosed: ({ id }) => nameServer.connectionClosed(id),
    })
  }

  /** Request codes that have a handler. */
  get codes(): number[] {
    return this.#dispatcher.codes
  }

  /**
   * Adds handlers for more request codes.
   * @throws MqError internal if a code already has a handler
   */
  add(family: HandlerFamily): void {
    this.#dispatcher.add(family)
  }

  /** Enables authorization: from now on, only requests allowed by the authority are handled. */
  protect(authority: Authority): void {
    const { clock, log } = this.#host
    this.#dispatcher.guard = new RequestGuard({
      authority,
      sources: this.#sources,
      clusterName: this.#clusterName,
      topicOfRecord,
      clock,
      log,
    })
  }

  /**
   * Starts to listen.
   * @returns the address with the actual port
   * @throws MqError portTaken
   */
  listen(at: Endpoint): Promise<Endpoint> {
    return this.#server.listen(at)
  }

  async close(): Promise<void> {
    await this.#server.close()
    await this.#nameServer.stop()
  }
}
