import { RealClock } from '#ternmq/base/host/real/real-clock.ts'

/** A clock for which time can pass at once. */
export class FastClock extends RealClock {
  aheadMs = 0

  override nowMs(): number {
    return super.nowMs() + this.aheadMs
  }

  override monoMs(): number {
    return super.monoMs() + this.aheadMs
  }
}
