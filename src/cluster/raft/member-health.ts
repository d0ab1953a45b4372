import { clockOffsetText } from '../../base/group-clock.ts'
import { waitUntil } from '../../base/wait-until.ts'
import type { Handicap } from '../../replication/raft/leader-fitness.ts'
import type { MemberHealthReport } from '../../replication/raft/links/member-report.ts'
import type { Peer } from '../../replication/raft/links/peer.ts'
import type { Roster } from '../../replication/raft/log/roster.ts'
import { SyncTimes } from '../../replication/raft/log/sync-times.ts'
import { type Timing, ticksOf } from '../../replication/raft/timing.ts'
import type { ProcessParts } from '../process-parts.ts'
import { MemberClocks } from './member-clocks.ts'
import { SlowDiskDetector } from './slow-disk.ts'

/**
 * How long a leader tolerates a wrong clock: if all clocks are set at once, it sees its own jump before the others'.
 */
const STEP_TICKS = ticksOf(1000)

/** Longest wait for clients to leave a former leader. They read their routes every 30 s. */
const CLIENT_LEAVE_MS_MAX = 35_000

/** How long a former leader must be without clients, as one that timed out can come back with its old route. */
const RETURN_MS = 5000

const SLOW_DISK: Handicap = {
  kind: 'slowDisk',
  text: 'its syncs are much slower than those of the other members. Check its disk, and whether it is short of CPU',
}

interface MemberHealthParts extends Pick<ProcessParts, 'config' | 'groupClock' | 'host' | 'ports'> {
  readonly timing: Timing
  readonly peers: ReadonlyMap<string, Peer>
  readonly roster: () => Roster | undefined
}

/** Compares this machine's disk and clock with those of the other Raft members. It survives broker restarts. */
export class MemberHealth {
  readonly syncTimes: SyncTimes
  handicap: Handicap | undefined
  readonly #parts: MemberHealthParts
  readonly #clocks: MemberClocks
  readonly #disk: SlowDiskDetector
  #wrongByMs = 0
  #wrongTicks = 0

  constructor(parts: MemberHealthParts) {
    const { config, groupClock, host, timing } = parts
    this.#parts = parts
    this.syncTimes = new SyncTimes(host.tickClock ?? host.clock)
    this.#clocks = new MemberClocks(groupClock, config.values.dLegerSelfId)
    this.#disk = new SlowDiskDetector(timing)
  }

  get report(): MemberHealthReport {
    return { clock: this.#clocks.report, syncMs: this.syncTimes.typicalMs, isSlow: this.#disk.isSlow }
  }

  tick(): void {
    const { peers, ports } = this.#parts
    const othersMs = [...peers.values()].flatMap(({ lastReport }) => lastReport?.syncMs ?? [])
    this.#disk.tick(this.syncTimes.typicalMs ?? 0, othersMs)
    if (ports.leader === 'self') this.#clocks.lead(this.#clockCount)
    this.#wrongTicks = this.#wrongByMs === 0 ? 0 : this.#wrongTicks + 1
    this.#updateHandicap()
  }

  /**
   * Called when a report has arrived, or a connection is lost.
   * @returns whether the peer needs a report at once, so that it has compared the clocks before any vote
   */
  peerChanged(peer: Peer, isLeader: boolean): boolean {
    const isNew = this.#clocks.recordReport(peer.name, peer.report?.clock)
    if (this.#parts.ports.leader === 'self') return isNew
    if (isLeader) this.#clocks.follow(peer.name)
    else this.#clocks.guessTime(this.#clockCount)
    this.#updateHandicap()
    return isNew
  }

  /**
   * Lets a former leader with a slow disk relay requests until its clients have a new route, unless the group needs it.
   * Reopening its store would block the event loop for many syncs.
   */
  waitForClientsToLeave(isStopping: () => boolean): Promise<void> {
    const { host, peers, ports } = this.#parts
    const heard = [...peers.values()].filter(({ isHeard }) => isHeard)
    const isNeeded = (): boolean =>
      !ports.leader && (!ports.waitsForLeader || heard.some(({ isLinked }) => !isLinked))
    let usedMs = host.clock.monoMs()
    const isUnused = (): boolean => {
      if (ports.relayedCount > 0) usedMs = host.clock.monoMs()
      return host.clock.monoMs() - usedMs >= RETURN_MS
    }
    return waitUntil(host.clock, () => isUnused() || isNeeded() || isStopping(), CLIENT_LEAVE_MS_MAX)
  }

  /** The number of members that report a clock. Those of earlier releases do not. */
  get #clockCount(): number {
    const { peers, roster } = this.#parts
    const seats = roster()?.seats
    let count = 1
    for (const { lastReport, name } of peers.values())
      if (
        (!lastReport || lastReport.clock) &&
        (seats?.some((membership) => membership.name === name) ?? true)
      )
        count++
    return count
  }

  #updateHandicap(): void {
    const { host, ports } = this.#parts
    const before = this.handicap?.kind
    this.#wrongByMs = this.#clocks.wrongByMs(this.#clockCount)
    const isWrong = this.#wrongByMs !== 0 && (ports.leader !== 'self' || this.#wrongTicks >= STEP_TICKS)
    if (this.#disk.isSlow) this.handicap = SLOW_DISK
    else this.handicap = isWrong ? wrongClock(this.#wrongByMs) : undefined
    if (this.handicap?.kind === before) return
    if (this.handicap) host.log.warn({}, `this member has a problem: ${this.handicap.text}`)
    else host.log.info({}, 'the disk and the clock of this member are in order again')
  }
}

function wrongClock(aheadMs: number): Handicap {
  return {
    kind: 'wrongClock',
    text: `its clock is ${clockOffsetText(aheadMs)} the group. Synchronise the clocks of all members (NTP)`,
  }
}
