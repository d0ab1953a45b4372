import {
  CLOCK_TOLERANCE_MS,
  type ClockReading,
  clockReadingOf,
  type GroupClock,
} from '../../base/group-clock.ts'
import { majorityOf } from '../../protocol/model/majority.ts'
import type { ReportedClock } from '../../replication/raft/links/reported-clock.ts'

/** A peer's clock reading with a larger uncertainty is from a delayed report, and does not replace a better one. */
const ERROR_MS_MAX = 250

interface Readings {
  readonly machine: ClockReading
  readonly group: ClockReading
  readonly isSettled: boolean
}

/** Compares the Raft members' clocks, and maintains the group's shared time at this member (decision 0040). */
export class MemberClocks {
  readonly #clock: GroupClock
  readonly #name: string
  /** By member: its monotonic time minus that of this process, at the arrival of its last report. */
  readonly #monoOffsetsMs = new Map<string, number>()
  readonly #readings = new Map<string, Readings>()

  constructor(clock: GroupClock, name: string) {
    this.#clock = clock
    this.#name = name
    clock.isShared = true
    clock.startedAheadMs = Number.POSITIVE_INFINITY
  }

  get report(): ReportedClock {
    const clock = this.#clock
    const monoMs = clock.monoMs()
    return {
      machineMs: Math.round(clock.machine.nowMs()),
      aheadMs: clock.aheadMs,
      isSettled: clock.isSettled,
      monoMs: Math.floor(monoMs),
      echoes: [...this.#monoOffsetsMs].map(([name, byMs]) => ({ name, monoMs: Math.floor(monoMs + byMs) })),
    }
  }

  /**
   * Records a member's clock report. @param reported undefined if the connection is lost
   * @returns whether the member still needs a report that echoes its clock
   */
  recordReport(name: string, reported: ReportedClock | undefined): boolean {
    if (!reported) {
      this.#monoOffsetsMs.delete(name)
      this.#readings.delete(name)
      return false
    }
    const { aheadMs, echoes, isSettled, machineMs, monoMs } = reported
    const isFirst = !this.#monoOffsetsMs.has(name)
    const toMs = this.#clock.monoMs()
    this.#monoOffsetsMs.set(name, monoMs - toMs)
    const fromMs = echoes.find((echo) => echo.name === this.#name)?.monoMs
    // Ignore an echoed timestamp from the future: it was sent by this member's previous process.
    if (fromMs === undefined || fromMs > toMs) return isFirst
    const machine = clockReadingOf(machineMs, { fromMs, toMs })
    const known = this.#readings.get(name)?.machine
    if (!known || machine.errorMs <= Math.max(known.errorMs, ERROR_MS_MAX))
      this.#readings.set(name, {
        machine,
        group: clockReadingOf(machineMs - aheadMs, { fromMs, toMs }),
        isSettled,
      })
    return isFirst
  }

  /** Adopts the leader's time after its report. An earlier release reports no time, so the current one stays. */
  follow(leader: string): void {
    const readings = this.#readings.get(leader)
    if (readings) this.#clock.follow(readings.group)
    if (readings || !this.#monoOffsetsMs.has(leader)) this.#clock.markSettled()
  }

  /** Called while this member leads. The group's time jumps only to a clock that a majority confirms. */
  lead(memberCount: number): void {
    this.#clock.markSettled()
    const own = this.#ownReading
    if (this.#clock.aheadMs !== 0 && this.#isConfirmed(own, memberCount)) this.#clock.follow(own)
  }

  /**
   * Chooses the group's time before a leader is known. In doubt it takes the earliest, so that nothing expires early.
   */
  guessTime(memberCount: number): void {
    if (this.#clock.isSettled) return
    const machines = this.#machineClocks
    this.#clock.follow(
      [...this.#readings.values()].find(({ isSettled }) => isSettled)?.group ??
        machines.find((each) => this.#isConfirmed(each, memberCount)) ??
        machines.reduce((one, other) => (other.offsetMs < one.offsetMs ? other : one)),
    )
  }

  /**
   * Returns how far this machine's clock is ahead of the majority or, without one, of the group's time. 0 if they
   * agree.
   */
  wrongByMs(memberCount: number): number {
    const own = this.#ownReading
    if (this.#isConfirmed(own, memberCount)) return 0
    const confirmed = this.#machineClocks.find((each) => this.#isConfirmed(each, memberCount))
    if (!confirmed) return this.#clock.aheadMs
    return agree(own, confirmed) ? 0 : Math.round(own.offsetMs - confirmed.offsetMs)
  }

  get #ownReading(): ClockReading {
    return { offsetMs: this.#clock.machine.nowMs() - this.#clock.monoMs(), errorMs: 0 }
  }

  get #machineClocks(): ClockReading[] {
    return [this.#ownReading, ...[...this.#readings.values()].map(({ machine }) => machine)]
  }

  #isConfirmed(reading: ClockReading, memberCount: number): boolean {
    const machines = this.#machineClocks
    const majority = majorityOf(Math.max(memberCount, machines.length))
    return machines.filter((each) => agree(each, reading)).length >= majority
  }
}

function agree(one: ClockReading, other: ClockReading): boolean {
  return Math.abs(one.offsetMs - other.offsetMs) <= CLOCK_TOLERANCE_MS + one.errorMs + other.errorMs
}
