import { messageOf } from '../../../../base/errors.ts'
import { groupedBy } from '../../../../base/lists.ts'
import { endpointText } from '../../../../base/written/address.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { jsonCall } from '../../../../protocol/catalogue/calls.ts'
import { readInteger } from '../../../../protocol/json/json-fields.ts'
import { readKafkaNode } from '../../../../protocol/peer/kafka-nodes.ts'
import { CallCode } from '../../model/call-code.ts'
import type { Peers } from '../../model/peers.ts'
import type { GroupView } from '../kafka-parts.ts'
import { LISTED_MS } from './member-nodes.ts'

export const VIEW = jsonCall(
  CallCode.VIEW,
  () => ({}),
  (fields): GroupView => ({
    leaderId: fields.int32('leaderId'),
    leaderEpoch: fields.int32('leaderEpoch'),
    nodes: fields.objects('nodes', readKafkaNode),
    downIds: fields.list('downIds', readInteger),
  }),
)

const UNKNOWN: GroupView = { leaderId: -1, leaderEpoch: -1, nodes: [], downIds: [] }

/** A view is used for this long, per group of the cluster. So a broker sends at most 100 requests per second. */
const FRESH_MS_PER_GROUP = 10
const FRESH_MS_MIN = 50

/** Without requests, a broker with clients renews its views this many times more rarely. */
const IDLE_FACTOR = 100

/** How long clients wait for a request: for a group's first view, for a later one, and after a failure. */
const WAIT_MS = { new: 1000, known: 250, failed: 50 }

const REQUEST_MS = 2500

interface Watched {
  view: GroupView
  state: keyof typeof WAIT_MS
  askedMs: number
  heardMs: number
  /** Set during a request. Resolves when clients have waited long enough for it. */
  waiting: Promise<void> | undefined
}

/** What the leaders of the other groups say about their brokers. It is soft state, which needs no keeper. */
export class GroupViews {
  readonly #broker: Pick<Broker, 'host' | 'scope'>
  readonly #peers: Pick<Peers, 'call' | 'groups' | 'own'>
  readonly #watched = new Map<string, Watched>()
  /** Node ids about which it has warned. */
  readonly #doubled = new Set<string>()
  #all: { readonly groups: readonly string[]; readonly own: GroupView; readonly view: GroupView } | undefined

  constructor(broker: Pick<Broker, 'host' | 'scope'>, peers: Pick<Peers, 'call' | 'groups' | 'own'>) {
    this.#broker = broker
    this.#peers = peers
  }

  of(group: string): GroupView {
    return this.#watched.get(group)?.view ?? UNKNOWN
  }

  /** Returns the view of the own group with the brokers of all. */
  around(own: GroupView): GroupView {
    const { groups } = this.#peers
    if (groups.length === 1) return own
    if (this.#all?.own === own && this.#all.groups === groups) return this.#all.view
    const views = groups.map((group) => (group === this.#peers.own ? own : this.of(group)))
    const view = {
      ...own,
      nodes: views.flatMap(({ nodes }) => nodes),
      downIds: views.flatMap(({ downIds }) => downIds),
    }
    this.#checkIds(view)
    this.#all = { groups, own, view }
    return view
  }

  /** Requests the views that are old. @returns resolves soon, also if a group is down. Undefined if all are fresh */
  refresh(): Promise<unknown> | undefined {
    const waits = this.#askOlder(1)
    return waits.length > 0 ? Promise.all(waits) : undefined
  }

  /** Called once per second. */
  tick(hasClients: boolean): void {
    const present = new Set(this.#peers.groups)
    for (const group of this.#watched.keys()) if (!present.has(group)) this.#watched.delete(group)
    if (hasClients) this.#askOlder(IDLE_FACTOR)
  }

  #checkIds({ nodes }: GroupView): void {
    for (const [id, same] of groupedBy(nodes, ({ id }) => String(id))) {
      if (same.length === 1 || this.#doubled.has(id)) continue
      this.#doubled.add(id)
      this.#broker.host.log.warn(
        { id, addresses: same.map(endpointText).join(', ') },
        'brokers have the same Kafka node id, so clients reach only one. Change the advertisedKafkaAddress of one, or use Raft member numbers below 1000',
      )
    }
  }

  #askOlder(factor: number): Promise<void>[] {
    const { groups, own } = this.#peers
    const { host, scope } = this.#broker
    const nowMs = host.clock.monoMs()
    const ageMsMax = factor * Math.max(FRESH_MS_MIN, FRESH_MS_PER_GROUP * groups.length)
    return groups.flatMap((group) => {
      if (group === own) return []
      const watched = this.#watched.get(group) ?? {
        view: UNKNOWN,
        state: 'new',
        askedMs: Number.NEGATIVE_INFINITY,
        heardMs: nowMs,
        waiting: undefined,
      }
      this.#watched.set(group, watched)
      if (!watched.waiting && nowMs - watched.askedMs >= ageMsMax) {
        watched.askedMs = nowMs
        watched.waiting = scope.sleep(WAIT_MS[watched.state], this.#ask(group, watched))
      }
      return watched.waiting ?? []
    })
  }

  async #ask(group: string, watched: Watched): Promise<void> {
    const { clock, log } = this.#broker.host
    try {
      watched.view = await this.#peers.call(group, VIEW, {}, REQUEST_MS)
      watched.state = 'known'
      watched.heardMs = clock.monoMs()
    } catch (error) {
      log.debug({ group, error: messageOf(error) }, 'a group does not list its brokers for Kafka clients')
      watched.view = withoutLeader(watched.view, clock.monoMs() - watched.heardMs < LISTED_MS)
      watched.state = 'failed'
    }
    watched.waiting = undefined
    this.#all = undefined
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
