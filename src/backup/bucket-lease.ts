import { type Bucket, BucketError } from '../base/bucket.ts'
import { checkConditionalWrites, createIdempotently } from '../base/conditional-writes.ts'
import { MqError } from '../base/errors.ts'
import type { Host, Timer } from '../base/host.ts'
import { LEASES_DIR } from './backup-target.ts'

const LEASE_MS = 180_000
const RENEW_MS = 30_000
/** The lease time that must remain before a bucket write or delete starts, so that the lease outlasts the request. */
const LEASE_MARGIN_MS = 120_000
const RENEWALS_MAX = 3

/**
 * The exclusive right to write backups to a bucket. The lease object with the highest number holds the expiry and the
 * holder. Each renewal creates the next number, so it fails after another process took the lease, whatever the clocks
 * say.
 */
export class BucketLease {
  readonly #host: Pick<Host, 'clock' | 'random'>
  readonly #bucket: Bucket
  readonly #id: string
  #leaseNumber = 0
  #expiresAtMs = 0
  #timer: Timer | undefined
  #lastWrite: Promise<unknown> = Promise.resolve()

  constructor(host: Pick<Host, 'clock' | 'random'>, bucket: Bucket) {
    this.#host = host
    this.#bucket = bucket
    this.#id = host.random.bytes(8).toString('hex')
  }

  /**
   * @param isSingleWriter whether the server may ignore conditional writes
   * @throws MqError storeLocked; BucketError
   */
  async acquire(isSingleWriter: boolean): Promise<void> {
    const bucket = this.#bucket
    this.#leaseNumber = (await this.#listLeaseNumbers()).at(-1) ?? 0
    const leftMs =
      Number.parseInt(String(await bucket.get(keyOf(this.#leaseNumber))), 10) - this.#host.clock.nowMs()
    if (leftMs > 0)
      throw new MqError(
        'storeLocked',
        `another backup is writing to ${bucket.url}: wait until it has ended. If it was killed, its lease ends in ${Math.ceil(leftMs / 1000)} s`,
      )
    await this.renew()
    if (!isSingleWriter) await checkConditionalWrites(bucket, keyOf(this.#leaseNumber), 'backup')
    this.#scheduleRenewal()
  }

  /** Renews the lease before a change that could harm another holder. @throws MqError storeLocked; BucketError */
  async renew(): Promise<void> {
    await this.#queueWrite(LEASE_MS)
    await this.hold()
  }

  /** Renews the lease if it ends soon. Call it before retrying a write. @throws MqError storeLocked; BucketError */
  readonly hold = async (): Promise<void> => {
    for (let count = 0; this.#expiresAtMs - this.#host.clock.nowMs() < LEASE_MARGIN_MS; count++) {
      if (count === RENEWALS_MAX) throw new BucketError(`${this.#bucket.url} is too slow to renew the lease`)
      await this.#queueWrite(LEASE_MS)
    }
  }

  /** Gives up the lease. Never rejects, because a lease also expires by itself. */
  async release(): Promise<void> {
    this.#timer?.cancel()
    this.#timer = undefined
    await Promise.allSettled([this.#queueWrite(0)])
  }

  #scheduleRenewal(): void {
    this.#timer = this.#host.clock.after(RENEW_MS, () => {
      // Ignore a failed background renewal. If the problem lasts, the renewal before the next change reports it.
      void Promise.allSettled([this.#queueWrite(LEASE_MS)]).then(() => this.#timer && this.#scheduleRenewal())
    })
  }

  #queueWrite(lifeMs: number): Promise<void> {
    const written = this.#lastWrite.then(() => this.#write(lifeMs && this.#host.clock.nowMs() + lifeMs))
    this.#lastWrite = Promise.allSettled([written])
    return written
  }

  async #write(untilMs: number): Promise<void> {
    const [bucket, number] = [this.#bucket, this.#leaseNumber + 1]
    const content = Buffer.from(`${untilMs} ${this.#id}`)
    // Compare only the holder id, because a failed renewal may have written a different expiry time.
    const isOwn = await createIdempotently(bucket, keyOf(number), content, (found) =>
      found.includes(this.#id),
    )
    const numbers = await this.#listLeaseNumbers()
    // The lease is ours only if its object has the highest number: a later holder may have deleted and freed ours.
    if (!isOwn || numbers.at(-1) !== number)
      throw new MqError('storeLocked', `another backup has taken ${bucket.url}: wait until it has ended`)
    this.#leaseNumber = number
    this.#expiresAtMs = untilMs
    for (const older of numbers.slice(0, -1)) await bucket.delete(keyOf(older))
  }

  async #listLeaseNumbers(): Promise<number[]> {
    const listed = await this.#bucket.list(`${LEASES_DIR}/`)
    return listed.map(({ key }) => Number(key.slice(LEASES_DIR.length + 1))).filter(Number.isInteger)
  }
}

function keyOf(number: number): string {
  return `${LEASES_DIR}/${String(number).padStart(16, '0')}`
}
