import { MqError } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { waitUntil } from '../../base/wait-until.ts'
import { majorityOf } from '../../protocol/model/majority.ts'
import { BARRED_WEIGHT, type Handicap, isMild } from '../../replication/raft/leader-fitness.ts'
import type { Peer } from '../../replication/raft/links/peer.ts'
import { votersOf } from '../../replication/raft/log/roster.ts'
import type { RaftNode } from '../../replication/raft/raft-node.ts'
import type { Timing } from '../../replication/raft/timing.ts'
import type { ClientPorts } from '../client-ports.ts'
import type { ClusterSettings } from '../cluster-config.ts'
import { HandOverBackoff } from './hand-over-pauses.ts'
import type { MemberBroker } from './member-broker.ts'
import { preferredLeadersOf } from './raft-peers.ts'

/** Time limits in a handover: for the pending responses, and then for the successor's election. */
const RESPONSES_MS_MAX = 700
const ELECTION_MS_MAX = 1000

/** Time for a successor to catch up when this member stops. */
const SUCCESSOR_MS_MAX = 1000

/** Cap on each handover wait under a long election timeout, because a process has only 10 s to stop. */
const STEP_MS_MAX = 2500

/** How long a member stops being a preferred leader, so that the next leader can remove it. */
const RENOUNCED_MS = 60_000

interface HandOverParts {
  readonly host: Host
  readonly timing: Timing
  readonly config: ClusterSettings
  readonly ports: Pick<ClientPorts, 'drain' | 'isDrained'>
  readonly peers: ReadonlyMap<string, Peer>
  /** Called when this member has stopped taking requests. */
  readonly began: () => void
}

/**
 * Transfers Raft leadership without a failed request: new requests wait, running ones get their responses, and then the
 * successor is elected at once.
 */
export class LeadershipHandOver {
  readonly #parts: HandOverParts
  /** The running handover. Resolves when the leader's Raft node has ended. */
  #running: Promise<void> | undefined
  #requestedSuccessor: Peer | undefined
  #renouncedUntilMs = Number.NEGATIVE_INFINITY
  readonly #backoff: HandOverBackoff

  constructor(parts: HandOverParts) {
    this.#parts = parts
    this.#backoff = new HandOverBackoff(parts.timing)
  }

  get isRunning(): boolean {
    return this.#running !== undefined
  }

  /** The preferred leaders in this member's settings. A leader hands over only to a member that lists itself. */
  get preferred(): string[] {
    const { config, host } = this.#parts
    const hasRenounced = host.clock.monoMs() < this.#renouncedUntilMs
    return preferredLeadersOf(config).filter((name) => !hasRenounced || name !== config.dLegerSelfId)
  }

  /** Stops treating this member as a preferred leader for a while, because it is about to be removed. */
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

  /** Checks a member's removal. @throws MqError refused if this member would lead again after a handover */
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
    if (this.#preferenceRankOf(dLegerSelfId) < this.#preferenceRankOf(name))
      throw new MqError(
        'refused',
        `${dLegerSelfId} would take over again, because of preferredLeaderId. Run instead: ternmq broker set preferredLeaderId ${name} --broker ${this.#parts.config.brokerName}`,
      )
    this.#requestedSuccessor = this.#successorsOf(node).find((peer) => peer.name === name)
    if (this.#requestedSuccessor) return
    const reason = this.#parts.peers.get(name)?.report?.problem || 'it is down, behind or stopping'
    throw new MqError('busy', `${name} cannot take over now: ${reason}. See ternmq broker replication`)
  }

  /** Hands over the leadership if another member should lead. Called while this member serves. */
  tick(member: MemberBroker, node: RaftNode): void {
    const requested = this.#requestedSuccessor
    this.#requestedSuccessor = undefined
    if (this.#running) return
    const { handicap } = member.fitness
    if (requested) this.#begin(member, requested, 'an operator has requested it')
    else if (handicap) this.#handOverForHandicap(member, node, handicap)
    else {
      const [best] = this.#successorsOf(node)
      if (!best || !this.#isPreferred(best)) return
      const pause = `preferred ${best.name}`
      if (this.#allows(pause)) this.#begin(member, best, 'preferredLeaderId', pause)
    }
  }

  /** Hands over the leadership at shutdown, if this member serves and another one can. */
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

  #handOverForHandicap(member: MemberBroker, node: RaftNode, handicap: Handicap): void {
    const successors = this.#successorsOf(node)
    const [best] = successors
    const isBarred = member.fitness.weight >= BARRED_WEIGHT
    if (!best) {
      if (isBarred) node.end({ kind: 'outdated' })
    } else if (!isMild(handicap)) {
      if (isBarred || this.#allows(undefined)) this.#begin(member, best, handicap.text)
    }
    // If every commit needs this member, restarting its broker would only stall the group.
    else if (successors.length >= majorityOf(votersOf(node.roster).length) && this.#allows(handicap.kind))
      this.#begin(member, best, handicap.text, handicap.kind)
  }

  #allows(pause: string | undefined): boolean {
    return this.#backoff.allows(pause, this.#parts.host.clock.monoMs())
  }

  /** Returns the members that are healthy, or at least healthier than this one, best first. */
  #successorsOf({ leadership, report }: RaftNode): Peer[] {
    return (leadership?.successorsBelow(report.weight) ?? []).sort(
      (one, other) =>
        weightOf(one) - weightOf(other) ||
        this.#preferenceRankOf(one.name) - this.#preferenceRankOf(other.name),
    )
  }

  #wait(isDone: () => boolean, defaultMs: number): Promise<void> {
    const { host, timing } = this.#parts
    return waitUntil(host.clock, isDone, Math.min(timing.ms(defaultMs), STEP_MS_MAX))
  }

  /** Whether both members prefer the peer, and it has disk space. Otherwise handovers would never end. */
  #isPreferred({ name, report }: Peer): boolean {
    if (report?.needsSpace || report?.isFull) return false
    const { config } = this.#parts
    const lists = [this.preferred, report?.preferred ?? []]
    return lists.every(
      (list) => this.#preferenceRankOf(name, list) < this.#preferenceRankOf(config.dLegerSelfId, list),
    )
  }

  #preferenceRankOf(name: string, preferred: readonly string[] = this.preferred): number {
    return preferred.includes(name) ? preferred.indexOf(name) : preferred.length
  }

  /** Begins a leadership handover. @param pause the key under which `HandOverBackoff` counts it */
  #begin(member: MemberBroker, successor: Peer, reason: string, pause?: string): void {
    const { began, host } = this.#parts
    host.log.info({ successor: successor.name, reason }, 'handing over the leadership')
    this.#backoff.recordHandOver(pause, host.clock.monoMs())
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
    // End the Raft node even if the transfer failed, because its broker now refuses all long polls.
    node?.end({ kind: 'outdated' })
  }
}

function weightOf({ report }: Peer): number {
  return report?.weight ?? BARRED_WEIGHT
}
