import { type Bucket, BucketError } from '../base/bucket.ts'
import { createOwn, requireConditions } from '../base/conditional-writes.ts'
import { MqError } from '../base/errors.ts'
import type { Host, Timer } from '../base/host.ts'
import { LEASES } from './shelf.ts'

const LEASE_MS = 180_000
const RENEW_MS = 30_000
/** More than an attempt to change the bucket takes. */
const CHANGE_MS = 120_000
const RENEWALS_MAX = 3

/**
 * The right to write the backups in a bucket. The object with the highest number has its end and its holder. Each renewal
 * creates the next number, so it fails if another process has taken the lease, whatever the clocks say.
 */
export class BucketLease {
  readonly #host: Pick<Host, 'clock' | 'random'>
  readonly #bucket: Bucket
  readonly #id: string
  #number = 0
  #untilMs = 0
  #timer: Timer | undefined
  #last: Promise<unknown> = Promise.resolve()

  constructor(host: Pick<Host, 'clock' | 'random'>, bucket: Bucket) {
    this.#host = host
    this.#bucket = bucket
    this.#id = host.random.bytes(8).toString('hex')
  }

  /**
   * @param isSingleWriter whether the server may ignore conditional writes
   * @throws MqError storeLocked; BucketError
   */
  async take(isSingleWriter: boolean): Promise<void> {
    const bucket = this.#bucket
    this.#number = (await this.#numbers()).at(-1) ?? 0
    const leftMs =
      Number.parseInt(String(await bucket.get(keyOf(this.#number))), 10) - this.#host.clock.nowMs()
    if (leftMs > 0)
      throw new MqError(
        'storeLocked',
        `another backup is writing to ${bucket.url}: wait until it has ended. If it was killed, its lease ends in ${Math.ceil(leftMs / 1000)} s`,
      )
    await this.renew()
    if (!isSingleWriter) await requireConditions(bucket, keyOf(this.#number), 'backup')
    this.#arm()
  }

  /** Must precede each change that could harm another holder. @throws as `take` */
  async renew(): Promise<void> {
    await this.#inTurn(LEASE_MS)
    await this.hold()
  }

  /** Must precede each repeated attempt of such a change, because an outage can outlast the lease. @throws as `take` */
  readonly hold = async (): Promise<void> => {
    for (let count = 0; this.#untilMs - this.#host.clock.nowMs() < CHANGE_MS; count++) {
      if (count === RENEWALS_MAX) throw new BucketError(`${this.#bucket.url} is too slow to renew the lease`)
      await this.#inTurn(LEASE_MS)
    }
  }

  /** Never rejects: a lease also ends by itself. */
  async release(): Promise<void> {
    this.#timer?.cancel()
    this.#timer = undefined
    await Promise.allSettled([this.#inTurn(0)])
  }

  #arm(): void {
    this.#timer = this.#host.clock.after(RENEW_MS, () => {
      // the renewal before the next change reports a lasting failure
      void Promise.allSettled([this.#inTurn(LEASE_MS)]).then(() => this.#timer && this.#arm())
    })
  }

  #inTurn(lifeMs: number): Promise<void> {
    const written = this.#last.then(() => this.#write(lifeMs && this.#host.clock.nowMs() + lifeMs))
    this.#last = Promise.allSettled([written])
    return written
  }

  async #write(untilMs: number): Promise<void> {
    const [bucket, number] = [this.#bucket, this.#number + 1]
    const content = Buffer.from(`${untilMs} ${this.#id}`)
    // a failed renewal may have written another time
    const isOwn = await createOwn(bucket, keyOf(number), content, (found) => found.includes(this.#id))
    const numbers = await this.#numbers()
    // the number may have been free only because a later holder has deleted it
    if (!isOwn || numbers.at(-1) !== number)
      throw new MqError('storeLocked', `another backup has taken ${bucket.url}: wait until it has ended`)
    this.#number = number
    this.#untilMs = untilMs
    for (const older of numbers.slice(0, -1)) await bucket.delete(keyOf(older))
  }

  async #numbers(): Promise<number[]> {
    const listed = await this.#bucket.list(`${LEASES}/`)
    return listed.map(({ key }) => Number(key.slice(LEASES.length + 1))).filter(Number.isInteger)
  }
}

function keyOf(number: number): string {
  return `${LEASES}/${String(number).padStart(16, '0')}`
}
