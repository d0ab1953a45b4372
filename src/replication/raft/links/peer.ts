import { MqError } from '../../../base/errors.ts'
import { lowestOf } from '../../../base/lists.ts'
import type { Release } from '../../../base/release.ts'
import { Timing } from '../timing.ts'
import { FrameKind, type FrameLink } from './frame-link.ts'
import type { RaftIdentity } from './handshake.ts'
import type { MemberReport } from './member-report.ts'

/** A connection without a report for this long is closed. */
const SILENT_MS_MAX = 3000

/** A member that is silent for this long is suspected of being suspended or cut off by the network. */
const SUSPECT_MS = 700

/** Frames are dropped while a connection has this many unsent bytes. */
const UNSENT_BYTES_MAX = 128 * 1024 * 1024

/** The local view of another Raft member. If both connect at the same time, there are two connections. */
export class Peer {
  readonly name: string
  /** The `host:port` at which other members reach this peer. */
  address: string
  instance = ''
  /** The peer's release, from its last handshake, even a refused one. */
  release: Release | undefined
  /** The peer's last report. Undefined while there is no connection. */
  report: MemberReport | undefined
  /** The peer's last report, kept even after the connection is lost. */
  lastReport: MemberReport | undefined
  /** Why this member and the peer refuse to connect. Empty if neither refuses. */
  refusal = ''
  /** Whether a connection attempt is in progress. `pauseTicks` counts down to the next attempt. */
  isConnecting = false
  pauseTicks = 0
  /** How many consecutive handshakes the peer has closed without giving a reason. */
  hangUps = 0
  /** Whether the peer stopped sending without closing a connection: it hangs, or its machine or network is down. */
  hasFallenSilent = false
  /** Whether the peer has sent the end offsets of expired queues (`QueueEndsCheck`). Kept across role changes. */
  hasSentQueueEnds = false
  /** The connections, oldest first, and for how many ticks each has been silent. */
  readonly #links = new Map<FrameLink, number>()
  #activeLink: FrameLink | undefined
  readonly #timing: Timing

  constructor(name: string, address: string, timing: Timing = new Timing()) {
    this.#timing = timing
    this.name = name
    this.address = address
  }

  get isLinked(): boolean {
    return this.#activeLink !== undefined
  }

  /** Whether the peer has sent something recently. */
  get isHeard(): boolean {
    return lowestOf(this.#links.values()) < this.#timing.ticks(SUSPECT_MS)
  }

  /** Bytes queued for the peer that the kernel has not accepted yet. */
  get unsentBytes(): number {
    return this.#activeLink?.unsentBytes ?? 0
  }

  link(link: FrameLink, { address, instance, release }: RaftIdentity): void {
    // Close any remaining connections to the peer's previous process.
    if (instance !== this.instance) this.destroy()
    this.address = address
    this.instance = instance
    this.release = release
    this.refusal = ''
    this.hangUps = 0
    this.#links.set(link, 0)
    this.#activeLink ??= link
  }

  unlink(link: FrameLink): void {
    this.#links.delete(link)
    ;[this.#activeLink] = this.#links.keys()
    if (!this.#activeLink) this.report = undefined
  }

  setReport(report: MemberReport): void {
    this.report = report
    this.lastReport = report
    this.hasFallenSilent = false
  }

  /** @returns false if the frame is dropped */
  send(kind: number, parts: readonly Buffer[]): boolean {
    const link = this.#activeLink
    if (!link || link.unsentBytes > UNSENT_BYTES_MAX) return false
    link.send(kind, parts)
    return true
  }

  /** Sends a report on the connection in use. The others get an empty frame, so that they stay open. */
  sendReport(report: Buffer): void {
    // Send a report even on a congested connection, because later entries can depend on the features it announces.
    this.#activeLink?.send(FrameKind.REPORT, [report])
    for (const link of this.#links.keys()) if (link !== this.#activeLink) link.send(FrameKind.NOTHING, [])
  }

  /** Sends the frames of this turn now. */
  flush(): void {
    this.#activeLink?.flush()
  }

  /** Closes silent connections. Counts ticks, not time: after a local pause, the peer's frames are still unread. */
  tick(): void {
    for (const [link, silentTicks] of this.#links) {
      this.#links.set(link, link.isHeard ? 0 : silentTicks + 1)
      link.isHeard = false
      if (silentTicks < this.#timing.ticks(SILENT_MS_MAX)) continue
      this.hasFallenSilent = !this.isHeard
      link.destroy(
        new MqError('timeout', `it has been silent for ${this.#timing.ms(SILENT_MS_MAX) / 1000} s`),
      )
    }
  }

  /** Closes the connections at once. */
  destroy(): void {
    for (const link of [...this.#links.keys()]) link.destroy()
  }

  end(): void {
    for (const link of [...this.#links.keys()]) link.end()
  }
}
