import { senderOf } from '../../../auth/request-sender.ts'
import { MqError } from '../../../base/errors.ts'
import type { Endpoint, Host } from '../../../base/host.ts'
import type { Turn } from '../../../base/turn.ts'
import type { NameServer } from '../../../nameserver/name-server.ts'
import { NAMESRV_WAITING_TEXT } from '../../../protocol/catalogue/status.ts'
import type { HandlersByCode } from '../../../protocol/frame/request.ts'
import { RemotingServer } from '../../../remoting/remoting-server.ts'
import type { Guard, RequestDispatcher } from '../../../remoting/request-dispatcher.ts'
import type { ConnectionBudget } from '../../../transport/connection-budget.ts'
import { GuardedDispatcher, type GuardParts } from './guarded-dispatcher.ts'
import { IsolatedNamesrv } from './isolated-namesrv.ts'

/** Always undefined, because a NameServer stores no messages. */
const topicOfRecord = (): undefined => undefined

interface NamesrvGatewayParts {
  readonly host: Host
  readonly turn: Turn
  /** Limits on connections and their memory, shared by all listeners of the process. */
  readonly budget: ConnectionBudget
  readonly clusterName: string
  readonly guard: GuardParts
  /** While the NameServer waits for the catalogue's users, only the brokers' own credentials are accepted. */
  readonly users?: { readonly isWaiting: boolean }
}

/** Serves a NameServer on a socket. */
export class NamesrvGateway {
  readonly nameServer: NameServer
  readonly #dispatcher: RequestDispatcher
  readonly #server: RemotingServer
  readonly #isolated: IsolatedNamesrv

  constructor(nameServer: NameServer, parts: NamesrvGatewayParts) {
    const { guard, host, turn, budget, clusterName } = parts
    this.nameServer = nameServer
    const { clock, net, log } = host
    const dispatcher = new GuardedDispatcher({ ...guard, clusterName, topicOfRecord })
    this.#dispatcher = dispatcher
    dispatcher.guard &&= withCatalogueGate(dispatcher.guard, parts)
    dispatcher.add(
      nameServer.handlers(
        async (peerId, question, timeoutMs) => {
          const connection = this.#server.connections.get(peerId)
          if (!connection) throw new MqError('connectionLost', `connection ${peerId} is closed`)
          return connection.invoke(question, timeoutMs)
        },
        (request) => dispatcher.senders.visibleInLists(request)?.hasTopic,
      ),
    )
    this.#isolated = new IsolatedNamesrv(
      clock,
      () => nameServer.isIsolated,
      () => this.#server.connections.values(),
    )
    this.#server = new RemotingServer({
      clock,
      net,
      log,
      turn,
      dispatcher: {
        dispatch: (connection, header, bodyAt, bodyEnd) => {
          this.#isolated.classifyConnection(connection, header)
          dispatcher.dispatch(connection, header, bodyAt, bodyEnd)
        },
      },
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
  add(family: HandlersByCode): void {
    this.#dispatcher.add(family)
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
    this.#isolated.stop()
    await this.#server.close()
    await this.nameServer.stop()
  }
}

function withCatalogueGate(next: Guard, { guard, host, users }: NamesrvGatewayParts): Guard {
  return {
    check(connection, header, bodyAt, bodyEnd) {
      if (!users?.isWaiting || senderOf(guard.access.authority, header, {})?.isInner)
        return next.check(connection, header, bodyAt, bodyEnd)
      // Close the connection, because RocketMQ's clients switch NameServers only when they lose it.
      host.clock.after(0, () => connection.end())
      throw new MqError(
        'busy',
        `${NAMESRV_WAITING_TEXT}. Start all brokers of the cluster. If they run, their logs say what they wait for`,
      )
    },
  }
}
