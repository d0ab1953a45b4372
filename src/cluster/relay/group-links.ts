import { MqError, messageOf } from '../../base/errors.ts'
import { FOR_LEADER } from '../../protocol/frame/for-leader.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { RELAY_CALL, type RelayGrant, type RelayOrder } from '../../protocol/peer/relay-call.ts'
import type { Participant } from '../catalogue/participant.ts'
import { waitMs } from '../catalogue/survey.ts'
import type { ClientRelay } from '../client-relay.ts'
import { orderFor } from './stated-client.ts'

const CALL_MS_MAX = 3000

/** A client waits this long for an election, as at a follower. */
const WAIT_MS_MAX = 4000
const RETRY_MS = 250

const TICKETS_PER_CALL = 1000

/** The leader of another group, while it has links. */
interface Target {
  readonly group: string
  readonly address: string
  /** See `GroupCalls.viaOf`. */
  readonly via: string | undefined
  /** Tickets for the next order. */
  readonly drained: string[]
  linkCount: number
  isOutdated: boolean
}

/** Opens connections for clients to the leaders of other groups. */
export class GroupLinks {
  readonly #parts: Participant
  readonly #targets = new Set<Target>()

  constructor(parts: Participant) {
    this.#parts = parts
  }

  readonly connect: ClientRelay['connect'] = async (group, client) => {
    const { host, scope } = this.#parts.broker
    const endMs = host.clock.monoMs() + waitMs(this.#parts.seat.peers, WAIT_MS_MAX)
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

  /** A leader that is paused or cut off does not close its connections. */
  async findOutdated(): Promise<void> {
    const check = async (target: Target): Promise<void> => {
      const grant = await this.#tell(target, {})
      target.isOutdated =
        grant !== undefined &&
        (grant.address !== target.address || this.#parts.groups.viaOf(target.group) !== target.via)
      if (target.isOutdated) this.#targets.delete(target)
    }
    await Promise.all([...this.#targets].map(check))
  }

  readonly #open: ClientRelay['connect'] = async (group, client) => {
    const { cluster, groups, seat } = this.#parts
    const order = orderFor(client, seat.settings)
    const { address, ticket } = await groups.call(group, RELAY_CALL, order, CALL_MS_MAX)
    const via = groups.viaOf(group)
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

  #drain(target: Target, ticket: string): void {
    const { drained } = target
    if (drained.push(ticket) > 1) return
    this.#parts.broker.host.clock.endOfTurn(() => {
      while (drained.length > 0) void this.#tell(target, { drained: drained.splice(0, TICKETS_PER_CALL) })
    })
  }

  async #tell({ group }: Target, order: RelayOrder): Promise<RelayGrant | undefined> {
    const { broker, groups } = this.#parts
    try {
      return await groups.call(group, RELAY_CALL, order, CALL_MS_MAX)
    } catch (error) {
      broker.host.log.debug({ group, error: messageOf(error) }, 'cannot reach the group of relayed clients')
      return undefined
    }
  }
}
