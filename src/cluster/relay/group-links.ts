import { MqError, messageOf } from '../../base/errors.ts'
import { FOR_LEADER } from '../../protocol/frame/for-leader.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { RELAY_CALL, type RelayGrant, type RelayRequest } from '../../protocol/peer/relay-call.ts'
import type { CatalogueParticipant } from '../catalogue/participant.ts'
import { scaledWaitMs } from '../catalogue/survey.ts'
import type { ClientRelay } from '../client-relay.ts'
import { relayRequestFor } from './stated-client.ts'

const CALL_MS_MAX = 3000

/** How long a relayed client waits for the other group's election, as it would at a follower. */
const WAIT_MS_MAX = 4000
const RETRY_MS = 250

const TICKETS_PER_CALL = 1000

/** Another group's leader, while client connections are relayed to it. */
interface RelayTarget {
  readonly group: string
  readonly address: string
  /** The follower through which the leader is reached, if it is not reachable directly. */
  readonly via: string | undefined
  /** Tickets of the relayed connections that the leader is to close gracefully, sent with the next request. */
  readonly drained: string[]
  linkCount: number
  isOutdated: boolean
}

/** Opens connections for clients to the leaders of other groups. */
export class GroupLinks {
  readonly #parts: CatalogueParticipant
  readonly #targets = new Set<RelayTarget>()

  constructor(parts: CatalogueParticipant) {
    this.#parts = parts
  }

  readonly connect: ClientRelay['connect'] = async (group, client) => {
    const { host, scope } = this.#parts.broker
    const endMs = host.clock.monoMs() + scaledWaitMs(this.#parts.membership.peers, WAIT_MS_MAX)
    for (;;) {
      try {
        return await this.#open(group, client)
      } catch (cause) {
        if (scope.isClosed || host.clock.monoMs() >= endMs)
          throw new MqError('busy', `broker group ${group} is not available: ${messageOf(cause)}`, { cause })
      }
      await scope.sleep(RETRY_MS)
    }
  }

  /** Checks whether each relay target still leads. A paused or partitioned leader does not close its connections. */
  async findOutdated(): Promise<void> {
    const check = async (target: RelayTarget): Promise<void> => {
      const grant = await this.#sendRelayOrder(target, {})
      target.isOutdated =
        grant !== undefined &&
        (grant.address !== target.address || this.#parts.groups.relayAddressOf(target.group) !== target.via)
      if (target.isOutdated) this.#targets.delete(target)
    }
    await Promise.all([...this.#targets].map(check))
  }

  readonly #open: ClientRelay['connect'] = async (group, client) => {
    const { cluster, groups, membership } = this.#parts
    const order = relayRequestFor(client, membership.settings)
    const { address, ticket } = await groups.call(group, RELAY_CALL, order, CALL_MS_MAX)
    const via = groups.relayAddressOf(group)
    const fields = { ticket, ...(via && { [FOR_LEADER]: 'true' }) }
    const connection = await cluster.client.openStream(via ?? address, RequestCode.TERN_RELAY_CLIENT, fields)
    const known = [...this.#targets].find((each) => each.address === address && each.via === via)
    const target = known ?? { group, address, via, drained: [], linkCount: 0, isOutdated: false }
    this.#targets.add(target)
    target.linkCount++
    return {
      connection,
      get isOutdated() {
        return target.isOutdated
      },
      drain: () => this.#drain(target, ticket),
      release: () => void (--target.linkCount === 0 && this.#targets.delete(target)),
    }
  }

  #drain(target: RelayTarget, ticket: string): void {
    const { drained } = target
    if (drained.push(ticket) > 1) return
    this.#parts.broker.host.clock.endOfTurn(() => {
      while (drained.length > 0)
        void this.#sendRelayOrder(target, { drained: drained.splice(0, TICKETS_PER_CALL) })
    })
  }

  async #sendRelayOrder({ group }: RelayTarget, order: RelayRequest): Promise<RelayGrant | undefined> {
    const { broker, groups } = this.#parts
    try {
      return await groups.call(group, RELAY_CALL, order, CALL_MS_MAX)
    } catch (error) {
      broker.host.log.debug({ group, error: messageOf(error) }, 'cannot reach the group of relayed clients')
      return undefined
    }
  }
}
