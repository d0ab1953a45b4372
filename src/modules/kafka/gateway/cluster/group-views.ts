import { messageOf } from '../../../../base/errors.ts'
import { groupedBy } from '../../../../base/lists.ts'
import { endpointText } from '../../../../base/written/address.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { jsonCall } from '../../../../protocol/catalogue/calls.ts'
import { readInteger } from '../../../../protocol/json/json-fields.ts'
import { readKafkaNode } from '../../../../protocol/peer/kafka-nodes.ts'
import { CallCode } from '../../model/call-code.ts'
import type { PeerGroups } from '../../model/peer-groups.ts'
import type { GroupView } from '../kafka-parts.ts'
import { LISTED_MS } from './member-nodes.ts'

export const GET_GROUP_VIEW = jsonCall(
  CallCode.VIEW,
  () => ({}),
  (fields): GroupView => ({
    leaderId: fields.int32('leaderId'),
    leaderEpoch: fields.int32('leaderEpoch'),
    nodes: fields.objects('nodes', readKafkaNode),
    downIds: fields.list('downIds', readInteger),
  }),
)

const UNKNOWN_VIEW: GroupView = { leaderId: -1, leaderEpoch: -1, nodes: [], downIds: [] }

/** How long a cached broker list stays fresh, per broker group. This limits refreshes to 100 requests a second. */
const FRESH_MS_PER_GROUP = 10
const FRESH_MS_MIN = 50

/** Without client requests, a broker refreshes its cached views this many times less often. */
const IDLE_FACTOR = 100

/** How long clients wait for another group's broker list: the first time, at a refresh, and after a failure. */
const WAIT_MS = { new: 1000, known: 250, failed: 50 }

const REQUEST_TIMEOUT_MS = 2500

interface CachedView {
  view: GroupView
  state: keyof typeof WAIT_MS
  askedMs: number
  heardMs: number
  /** Set while the group's broker list is being requested. Resolves when clients should stop waiting for it. */
  waiting: Promise<void> | undefined
}

/** Caches the broker lists that the leaders of other broker groups report. Nothing is stored in the catalogue. */
export class GroupViews {
  readonly #broker: Pick<Broker, 'host' | 'scope'>
  readonly #peers: Pick<PeerGroups, 'call' | 'groups' | 'own'>
  readonly #cachedViews = new Map<string, CachedView>()
  /** Duplicate node ids for which a warning has been logged. */
  readonly #warnedDuplicateIds = new Set<string>()
  #mergedView:
    | { readonly groups: readonly string[]; readonly own: GroupView; readonly view: GroupView }
    | undefined

  constructor(broker: Pick<Broker, 'host' | 'scope'>, peers: Pick<PeerGroups, 'call' | 'groups' | 'own'>) {
    this.#broker = broker
    this.#peers = peers
  }

  of(group: string): GroupView {
    return this.#cachedViews.get(group)?.view ?? UNKNOWN_VIEW
  }

  /** Extends this group's broker list with the brokers of all other groups. */
  withAllGroups(own: GroupView): GroupView {
    const { groups } = this.#peers
    if (groups.length === 1) return own
    if (this.#mergedView?.own === own && this.#mergedView.groups === groups) return this.#mergedView.view
    const views = groups.map((group) => (group === this.#peers.own ? own : this.of(group)))
    const view = {
      ...own,
      nodes: views.flatMap(({ nodes }) => nodes),
      downIds: views.flatMap(({ downIds }) => downIds),
    }
    this.#checkIds(view)
    this.#mergedView = { groups, own, view }
    return view
  }

  /** Refreshes stale broker lists. @returns a promise that resolves soon even if a group is down; undefined if none */
  refresh(): Promise<unknown> | undefined {
    const waits = this.#requestStaleViews(1)
    return waits.length > 0 ? Promise.all(waits) : undefined
  }

  /** Called once per second. */
  tick(hasClients: boolean): void {
    const present = new Set(this.#peers.groups)
    for (const group of this.#cachedViews.keys()) if (!present.has(group)) this.#cachedViews.delete(group)
    if (hasClients) this.#requestStaleViews(IDLE_FACTOR)
  }

  #checkIds({ nodes }: GroupView): void {
    for (const [id, same] of groupedBy(nodes, ({ id }) => String(id))) {
      if (same.length === 1 || this.#warnedDuplicateIds.has(id)) continue
      this.#warnedDuplicateIds.add(id)
      this.#broker.host.log.warn(
        { id, addresses: same.map(endpointText).join(', ') },
        'brokers have the same Kafka node id, so clients reach only one. Change the advertisedKafkaAddress of one, or use Raft member numbers below 1000',
      )
    }
  }

  #requestStaleViews(factor: number): Promise<void>[] {
    const { groups, own } = this.#peers
    const { host, scope } = this.#broker
    const nowMs = host.clock.monoMs()
    const ageMsMax = factor * Math.max(FRESH_MS_MIN, FRESH_MS_PER_GROUP * groups.length)
    return groups.flatMap((group) => {
      if (group === own) return []
      const watched = this.#cachedViews.get(group) ?? {
        view: UNKNOWN_VIEW,
        state: 'new',
        askedMs: Number.NEGATIVE_INFINITY,
        heardMs: nowMs,
        waiting: undefined,
      }
      this.#cachedViews.set(group, watched)
      if (!watched.waiting && nowMs - watched.askedMs >= ageMsMax) {
        watched.askedMs = nowMs
        watched.waiting = scope.sleep(WAIT_MS[watched.state], this.#requestView(group, watched))
      }
      return watched.waiting ?? []
    })
  }

  async #requestView(group: string, watched: CachedView): Promise<void> {
    const { clock, log } = this.#broker.host
    try {
      watched.view = await this.#peers.call(group, GET_GROUP_VIEW, {}, REQUEST_TIMEOUT_MS)
      watched.state = 'known'
      watched.heardMs = clock.monoMs()
    } catch (error) {
      log.debug({ group, error: messageOf(error) }, 'a group does not list its brokers for Kafka clients')
      watched.view = withoutLeader(watched.view, clock.monoMs() - watched.heardMs < LISTED_MS)
      watched.state = 'failed'
    }
    watched.waiting = undefined
    this.#mergedView = undefined
  }
}

function withoutLeader({ downIds, leaderEpoch, nodes }: GroupView, isListed: boolean): GroupView {
  return {
    leaderId: -1,
    leaderEpoch,
    nodes: isListed ? nodes.map((node) => ({ ...node, isInSync: false })) : [],
    downIds: [...new Set([...nodes.map(({ id }) => id), ...downIds])],
  }
}
