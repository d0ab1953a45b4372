import { MqError } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { waitUntil } from '../../base/wait-until.ts'
import type { Peer } from '../../replication/raft/links/peer.ts'
import type { RaftNode } from '../../replication/raft/raft-node.ts'
import type { ClientPorts } from '../client-ports.ts'
import type { ClusterSettings } from '../cluster-config.ts'
import type { MemberBroker } from './member-broker.ts'
import { preferredLeadersOf } from './raft-peers.ts'

/** Time for the responses that are due, and then for the election of the successor. */
const RESPONSES_MS_MAX = 700
const ELECTION_MS_MAX = 1000

/** Time for a successor to catch up when this member stops. */
const SUCCESSOR_MS_MAX = 1000

/** Minimum time between two hand-overs that nobody has requested. */
const PAUSE_MS = 5000

interface Parts {
  readonly host: Host
  readonly config: ClusterSettings
  readonly ports: Pick<ClientPorts, 'drain' | 'isDrained'>
  readonly peers: ReadonlyMap<string, Peer>
  /** Called when this member has stopped taking requests. */
  readonly began: () => void
}

/**
 * Passes the leadership on without a failed request: new ones wait, those under way get their responses, and
 * then the successor is elected at once.
 */
export class HandOver {
  readonly #parts: Parts
  /** Resolves when the node of the leader has ended. */
  #running: Promise<void> | undefined
  #requested: Peer | undefined
  #lastMs = Number.NEGATIVE_INFINITY

  constructor(parts: Parts) {
    this.#parts = parts
  }

  get isRunning(): boolean {
    return this.#running !== undefined
  }

  /** @throws MqError badSetting if one of these new preferred leaders is unknown */
  checkPreferred(names: readonly string[]): void {
    const { config, peers } = this.#parts
    const known = [config.dLegerSelfId, ...peers.keys()].sort()
    const unknown = names.find((name) => !known.includes(name))
    if (unknown !== undefined)
      throw new MqError(
        'badSetting',
        `the group has no member ${unknown}: set preferredLeaderId to one of ${known.join(', ')}`,
      )
  }

  /** @throws MqError refused if this member would return as the leader after a hand-over */
  checkRemoval(name: string): void {
    const { config } = this.#parts
    if (name === config.dLegerSelfId && preferredLeadersOf(config).includes(name))
      throw new MqError(
        'refused',
        `${name} is the leader, and is in preferredLeaderId. Choose another member first: ternmq broker set preferredLeaderId <member> --broker ${config.brokerName}`,
      )
  }

  /**
   * Lets the next `tick` hand over to a member.
   * @throws MqError refused, busy
   */
  request(name: string, node: RaftNode): void {
    const { dLegerSelfId } = this.#parts.config
    if (name === dLegerSelfId) return
    if (!node.roster.seats.some((member) => member.name === name))
      throw new MqError('refused', `the group has no member ${name}`)
    if (this.#rankOf(dLegerSelfId) < this.#rankOf(name))
      throw new MqError(
        'refused',
        `${dLegerSelfId} would take over again, because of preferredLeaderId. Run instead: ternmq broker set preferredLeaderId ${name} --broker ${this.#parts.config.brokerName}`,
      )
    this.#requested = node.leadership?.successors.find((peer) => peer.name === name)
    if (!this.#requested)
      throw new MqError(
        'busy',
        `${name} cannot take over now: it is down, behind or stopping, or its disk is full. See ternmq broker replication`,
      )
  }

  /** Called while this member serves. Hands over if another one should lead. */
  tick(member: MemberBroker, node: RaftNode): void {
    const { host } = this.#parts
    const requested = this.#requested
    this.#requested = undefined
    if (this.#running) return
    if (requested) this.#begin(member, requested, 'an operator has requested it')
    else if (host.clock.monoMs() - this.#lastMs > PAUSE_MS) {
      const best = this.#bestOf(node)
      if (best && !node.isFit)
        this.#begin(
          member,
          best,
          'the disk of this member is full, slow or has failed, or its process was paused',
        )
      else if (best && this.#isPreferred(best)) this.#begin(member, best, 'preferredLeaderId')
    }
  }

  /** Called at a stop. Hands over if this member serves, and another one can. */
  async leave(member: MemberBroker | undefined): Promise<void> {
    const { host, peers } = this.#parts
    const node = member?.node
    const isUseless = (): boolean =>
      !node?.report.isServing || ![...peers.values()].some(({ report }) => report?.isFit)
    await waitUntil(host.clock, () => isUseless() || this.#bestOf(node) !== undefined, SUCCESSOR_MS_MAX)
    const best = isUseless() ? undefined : this.#bestOf(node)
    if (member && best && !this.#running) this.#begin(member, best, 'this member stops')
    await this.#running
  }

  #bestOf(node: RaftNode | undefined): Peer | undefined {
    return node?.leadership?.successors.sort(
      (one, other) => this.#rankOf(one.name) - this.#rankOf(other.name),
    )[0]
  }

  /** Both members must prefer the peer, and the peer must have space. Otherwise hand-overs would never end. */
  #isPreferred({ name, report }: Peer): boolean {
    if (report?.needsSpace) return false
    const { config } = this.#parts
    const lists = [preferredLeadersOf(config), report?.preferred ?? []]
    return lists.every((list) => this.#rankOf(name, list) < this.#rankOf(config.dLegerSelfId, list))
  }

  #rankOf(name: string, preferred = preferredLeadersOf(this.#parts.config)): number {
    return preferred.includes(name) ? preferred.indexOf(name) : preferred.length
  }

  #begin(member: MemberBroker, successor: Peer, reason: string): void {
    const { began, host } = this.#parts
    host.log.info({ successor: successor.name, reason }, 'handing over the leadership')
    this.#lastMs = host.clock.monoMs()
    this.#running = this.#run(member, successor).finally(() => {
      this.#running = undefined
    })
    began()
  }

  async #run({ broker, node }: MemberBroker, successor: Peer): Promise<void> {
    const { host, ports } = this.#parts
    const hasEnded = (): boolean => !node?.report.isServing
    ports.drain()
    broker.refuseWaiting()
    await waitUntil(host.clock, () => hasEnded() || ports.isDrained, RESPONSES_MS_MAX)
    node?.transfer(successor)
    await waitUntil(host.clock, hasEnded, ELECTION_MS_MAX)
    // end the node even if the transfer failed: its broker now refuses all long polls
    node?.end({ kind: 'outdated' })
  }
}
