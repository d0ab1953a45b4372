import { MqError } from '../../../base/errors.ts'
import { lowestOf } from '../../../base/lists.ts'
import type { Release } from '../../../base/release.ts'
import { Timing } from '../timing.ts'
import { FrameKind, type FrameLink } from './frame-link.ts'
import type { Identity } from './handshake.ts'
import type { MemberReport } from './member-report.ts'

/** A connection without a report for this long is closed. */
const SILENT_MS_MAX = 3000

/** A member that is silent for this long is probably suspended, or cut off. */
const SUSPECT_MS = 700

/** Frames are dropped while a connection has this many unsent bytes. */
const UNSENT_BYTES_MAX = 128 * 1024 * 1024

/** Another member, as this one sees it. If both call at once, they have two connections. */
export class Peer {
  readonly name: string
  /** `host:port` for the other members. */
  address: string
  instance = ''
  /** From its last handshake, also a refused one. */
  release: Release | undefined
  /** Its last report. Undefined while there is no connection. */
  report: MemberReport | undefined
  /** Like `report`, but kept after the connection is lost. */
  lastReport: MemberReport | undefined
  /** Why one of the two refuses the other. Empty if neither does. */
  refusal = ''
  /** Whether an attempt to connect is under way, and the ticks before the next one. */
  isCalled = false
  pauseTicks = 0
  /** How many attempts in a row it has ended without a reason. */
  hangUps = 0
  /** Whether it has stopped sending without closing a connection: it hangs, or its machine or network is down. */
  hasFallenSilent = false
  /** See `QueueEndsCheck`. It outlasts the changes of role. */
  hasToldQueueEnds = false
  /** The connections, oldest first, and for how many ticks each has been silent. */
  readonly #links = new Map<FrameLink, number>()
  #first: FrameLink | undefined
  readonly #timing: Timing

  constructor(name: string, address: string, timing: Timing = new Timing()) {
    this.#timing = timing
    this.name = name
    this.address = address
  }

  get isLinked(): boolean {
    return this.#first !== undefined
  }

  /** Whether it has sent something lately. */
  get isHeard(): boolean {
    return lowestOf(this.#links.values()) < this.#timing.ticks(SUSPECT_MS)
  }

  /** Bytes for it that the kernel has not accepted. */
  get unsentBytes(): number {
    return this.#first?.unsentBytes ?? 0
  }

  link(link: FrameLink, { address, instance, release }: Identity): void {
    // connections to its previous process can still be open
    if (instance !== this.instance) this.destroy()
    this.address = address
    this.instance = instance
    this.release = release
    this.refusal = ''
    this.hangUps = 0
    this.#links.set(link, 0)
    this.#first ??= link
  }

  unlink(link: FrameLink): void {
    this.#links.delete(link)
    ;[this.#first] = this.#links.keys()
    if (!this.#first) this.report = undefined
  }

  take(report: MemberReport): void {
    this.report = report
    this.lastReport = report
    this.hasFallenSilent = false
  }

  /** @returns false if the frame is dropped */
  send(kind: number, parts: readonly Buffer[]): boolean {
    const link = this.#first
    if (!link || link.unsentBytes > UNSENT_BYTES_MAX) return false
    link.send(kind, parts)
    return true
  }

  /** Sends a report on the connection in use. The others get an empty frame, so that they stay open. */
  sendReport(report: Buffer): void {
    // never dropped, because later entries can depend on its features
    this.#first?.send(FrameKind.REPORT, [report])
    for (const link of this.#links.keys()) if (link !== this.#first) link.send(FrameKind.NOTHING, [])
  }

  /** Sends the frames of this turn now. */
  flush(): void {
    this.#first?.flush()
  }

  /** Counts ticks, not time: after a pause of this process, the others' frames are still to be read. */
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
