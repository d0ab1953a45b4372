import { MqError } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { waitUntil } from '../../base/wait-until.ts'
import { majorityOf } from '../../protocol/model/majority.ts'
import { BARRED, type Handicap, isMild } from '../../replication/raft/fitness.ts'
import type { Peer } from '../../replication/raft/links/peer.ts'
import { votersOf } from '../../replication/raft/log/roster.ts'
import type { RaftNode } from '../../replication/raft/raft-node.ts'
import type { Timing } from '../../replication/raft/timing.ts'
import type { ClientPorts } from '../client-ports.ts'
import type { ClusterSettings } from '../cluster-config.ts'
import { HandOverPauses } from './hand-over-pauses.ts'
import type { MemberBroker } from './member-broker.ts'
import { preferredLeadersOf } from './raft-peers.ts'

/** Time for the responses that are due, and then for the election of the successor. */
const RESPONSES_MS_MAX = 700
const ELECTION_MS_MAX = 1000

/** Time for a successor to catch up when this member stops. */
const SUCCESSOR_MS_MAX = 1000

/** A process has 10 s for its stop, so a long election timeout extends each of these times only so far. */
const STEP_MS_MAX = 2500

/** Time for the next leader to remove a member that has renounced. */
const RENOUNCED_MS = 60_000

interface Parts {
  readonly host: Host
  readonly timing: Timing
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
  #renouncedUntilMs = Number.NEGATIVE_INFINITY
  readonly #pauses: HandOverPauses

  constructor(parts: Parts) {
    this.#parts = parts
    this.#pauses = new HandOverPauses(parts.timing)
  }

  get isRunning(): boolean {
    return this.#running !== undefined
  }

  /** What this member follows and reports. A leader hands over only to a member that prefers itself. */
  get preferred(): string[] {
    const { config, host } = this.#parts
    const hasRenounced = host.clock.monoMs() < this.#renouncedUntilMs
    return preferredLeadersOf(config).filter((name) => !hasRenounced || name !== config.dLegerSelfId)
  }

  /** See `MemberChanges.renounce`. */
  renounce(): void {
    this.#renouncedUntilMs = this.#parts.host.clock.monoMs() + RENOUNCED_MS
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
    this.#requested = this.#successorsOf(node).find((peer) => peer.name === name)
    if (this.#requested) return
    const reason = this.#parts.peers.get(name)?.report?.problem || 'it is down, behind or stopping'
    throw new MqError('busy', `${name} cannot take over now: ${reason}. See ternmq broker replication`)
  }

  /** Called while this member serves. Hands over if another one should lead. */
  tick(member: MemberBroker, node: RaftNode): void {
    const requested = this.#requested
    this.#requested = undefined
    if (this.#running) return
    const { handicap } = member.fitness
    if (requested) this.#begin(member, requested, 'an operator has requested it')
    else if (handicap) this.#giveWay(member, node, handicap)
    else {
      const [best] = this.#successorsOf(node)
      if (!best || !this.#isPreferred(best)) return
      const pause = `preferred ${best.name}`
      if (this.#allows(pause)) this.#begin(member, best, 'preferredLeaderId', pause)
    }
  }

  /** Called at a stop. Hands over if this member serves, and another one can. */
  async leave(member: MemberBroker | undefined): Promise<void> {
    const node = member?.node
    if (member && node) {
      const isUseless = (): boolean =>
        !node.report.isServing ||
        [...this.#parts.peers.values()].every((peer) => weightOf(peer) >= member.fitness.weight)
      await this.#wait(() => isUseless() || this.#successorsOf(node).length > 0, SUCCESSOR_MS_MAX)
      const [best] = isUseless() ? [] : this.#successorsOf(node)
      if (best && !this.#running) this.#begin(member, best, 'this member stops')
    }
    await this.#running
  }

  #giveWay(member: MemberBroker, node: RaftNode, handicap: Handicap): void {
    const successors = this.#successorsOf(node)
    const [best] = successors
    const isBarred = member.fitness.weight >= BARRED
    if (!best) {
      if (isBarred) node.end({ kind: 'outdated' })
    } else if (!isMild(handicap)) {
      if (isBarred || this.#allows(undefined)) this.#begin(member, best, handicap.text)
    }
    // if each commit needs this member, its restart would only stop the group
    else if (successors.length >= majorityOf(votersOf(node.roster).length) && this.#allows(handicap.kind))
      this.#begin(member, best, handicap.text, handicap.kind)
  }

  #allows(pause: string | undefined): boolean {
    return this.#pauses.allows(pause, this.#parts.host.clock.monoMs())
  }

  /** The members that are fit, or at least better than this one. The best is first. */
  #successorsOf({ leadership, report }: RaftNode): Peer[] {
    return (leadership?.successorsBelow(report.weight) ?? []).sort(
      (one, other) => weightOf(one) - weightOf(other) || this.#rankOf(one.name) - this.#rankOf(other.name),
    )
  }

  #wait(isDone: () => boolean, defaultMs: number): Promise<void> {
    const { host, timing } = this.#parts
    return waitUntil(host.clock, isDone, Math.min(timing.ms(defaultMs), STEP_MS_MAX))
  }

  /** Both members must prefer the peer, and the peer must have space. Otherwise hand-overs would never end. */
  #isPreferred({ name, report }: Peer): boolean {
    if (report?.needsSpace || report?.isFull) return false
    const { config } = this.#parts
    const lists = [this.preferred, report?.preferred ?? []]
    return lists.every((list) => this.#rankOf(name, list) < this.#rankOf(config.dLegerSelfId, list))
  }

  #rankOf(name: string, preferred: readonly string[] = this.preferred): number {
    return preferred.includes(name) ? preferred.indexOf(name) : preferred.length
  }

  /** @param pause the reason for `HandOverPauses` */
  #begin(member: MemberBroker, successor: Peer, reason: string, pause?: string): void {
    const { began, host } = this.#parts
    host.log.info({ successor: successor.name, reason }, 'handing over the leadership')
    this.#pauses.began(pause, host.clock.monoMs())
    this.#running = this.#run(member, successor).finally(() => {
      this.#running = undefined
    })
    began()
  }

  async #run({ broker, node }: MemberBroker, successor: Peer): Promise<void> {
    const { ports } = this.#parts
    const hasEnded = (): boolean => !node?.report.isServing
    ports.drain()
    broker.lifecycle.refuseWaiting()
    await this.#wait(() => hasEnded() || ports.isDrained, RESPONSES_MS_MAX)
    node?.transfer(successor)
    await this.#wait(hasEnded, ELECTION_MS_MAX)
    // end the node even if the transfer failed: its broker now refuses all long polls
    node?.end({ kind: 'outdated' })
  }
}

function weightOf({ report }: Peer): number {
  return report?.weight ?? BARRED
}
