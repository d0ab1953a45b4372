import type { Bucket, OpenBucket, RequestKind } from '#ternmq/base/bucket.ts'
import { type InjectedFault, MemoryObjects } from '#ternmq/base/host/simulated/memory-bucket.ts'
import { randomBelow, randomFraction } from '#ternmq/base/host/simulated/random-range.ts'
import { draw } from '../draw.ts'
import type { Machine } from '../machine/machine.ts'
import type { SimulatedProcess } from '../machine/simulated-process.ts'
import { BucketLedger } from './bucket-ledger.ts'
import { BROKER_NAME, DELETE_DELAY_MS, noteEvent, oneOf, type Stage } from './stage.ts'

const FOLDER = `${BROKER_NAME}/`

/** With weights. */
export const requestFaults = { slow: 2, failed: 1, lost: 2, late: 2, repeated: 2 } as const

/** The object store of all machines. */
export class FaultyBucket extends MemoryObjects {
  override readonly objects: WatchedObjects
  readonly ledger: BucketLedger
  /** Keys of the objects that were ever damaged. */
  readonly damaged = new Set<string | undefined>()
  /** Share of the requests with a fault. */
  faultShare = 0
  /** When the last outage, damage or late request ends. */
  calmFromMs = 0
  onRequest: (machine: Machine, kind: RequestKind, path: string) => void = () => undefined
  readonly #stage: Stage
  readonly #delayMsMax: number
  readonly #clients = new Map<Bucket, { readonly machine: Machine; readonly process: SimulatedProcess }>()
  readonly #downUntilMs = new Map<Machine, number>()

  constructor(stage: Stage) {
    super(stage.clock)
    this.#stage = stage
    this.#delayMsMax = oneOf(stage.random, [3, 20, 60]) ?? 0
    this.ledger = new BucketLedger(stage)
    this.objects = new WatchedObjects(this.ledger)
    this.fateOf = (kind, path, client) => this.#fateOf(kind, path, client)
  }

  /** For the present process of a machine. While that is paused or dead, it sends and receives nothing. */
  readonly bucketsOf = (machine: Machine): OpenBucket => {
    const { process } = machine
    const running = (): Promise<void> => new Promise((resolve) => process.run(resolve))
    const call = <Result>(request: () => Promise<Result>): Promise<Result> =>
      running().then(request).finally(running)
    return (_settings, folder) => {
      const bucket = this.open(folder)
      this.#clients.set(bucket, { machine, process })
      return {
        url: bucket.url,
        requests: bucket.requests,
        put: (key, body) => call(() => bucket.put(key, body)),
        create: (key, body) => call(() => bucket.create(key, body)),
        get: (key, range) => call(() => bucket.get(key, range)),
        list: (prefix, after) => call(() => bucket.list(prefix, after)),
        folders: () => call(() => bucket.folders()),
        delete: (key) => call(() => bucket.delete(key)),
        close: () => {
          this.#clients.delete(bucket)
          bucket.close()
        },
      }
    }
  }

  isOpenAt({ process }: Machine): boolean {
    return [...this.#clients.values()].some((client) => client.process === process)
  }

  cutOff(machines: readonly Machine[], forMs: number): void {
    for (const machine of machines) this.#downUntilMs.set(machine, this.#disturb(forMs))
  }

  /** Damages some needed objects, until an operator puts them back. A manifest or list keeps one intact half. */
  damage(forMs: number): void {
    const { clock, random } = this.#stage
    for (const key of this.ledger.needed.filter(() => randomBelow(random, 2) === 0)) {
      const content = Buffer.from(this.ledger.contentOf(key) ?? [0])
      const fault = /manifests|-list-/.test(key)
        ? 'flipped'
        : draw(random, { flipped: 3, truncated: 1, missing: 1 })
      const at = Math.floor(randomFraction(random) * content.length)
      content.writeUInt8(content.readUInt8(at) ^ 16, at)
      this.damaged.add(key)
      noteEvent(this.#stage, `${fault} object`, { key })
      this.objects.tamper(
        key,
        { flipped: content, truncated: content.subarray(0, at), missing: undefined }[fault],
      )
      clock.after(forMs, () => this.objects.tamper(key, this.ledger.contentOf(key)))
    }
    this.#disturb(forMs)
  }

  #fateOf(kind: RequestKind, path: string, client: Bucket): InjectedFault {
    const { clock, log, random, trail } = this.#stage
    const { machine } = this.#clients.get(client) ?? {}
    const delayMs = 1 + randomBelow(random, this.#delayMsMax)
    trail.note(path)
    log.debug({ on: machine?.address, kind, path }, 'REQUEST')
    if (!machine || clock.monoMs() < (this.#downUntilMs.get(machine) ?? 0))
      return { delayMs: 100, fault: 'failed' }
    this.onRequest(machine, kind, path)
    const isManifest = kind === 'put' && path.includes('manifests/')
    if (randomFraction(random) >= this.faultShare * (isManifest ? 4 : 1)) return { delayMs }
    const fault = draw(random, requestFaults)
    noteEvent(this.#stage, `${fault} ${isManifest ? 'manifest' : 'request'}`, {
      on: machine.address,
      kind,
      path,
    })
    if (fault !== 'slow' && fault !== 'late') return { delayMs, fault }
    const longMs = randomBelow(random, (fault === 'late' ? 4 : 2) * DELETE_DELAY_MS)
    this.#disturb(longMs)
    return { delayMs: longMs, ...(fault === 'late' && { fault }) }
  }

  #disturb(forMs: number): number {
    const endMs = this.#stage.clock.monoMs() + forMs
    this.calmFromMs = Math.max(this.calmFromMs, endMs)
    return endMs
  }
}

class WatchedObjects extends Map<string, Buffer> {
  readonly #ledger: BucketLedger

  constructor(ledger: BucketLedger) {
    super()
    this.#ledger = ledger
  }

  override set(path: string, content: Buffer): this {
    this.#ledger.written(path.slice(FOLDER.length), content)
    return super.set(path, content)
  }

  override delete(path: string): boolean {
    this.#ledger.deleted(path.slice(FOLDER.length))
    return super.delete(path)
  }

  tamper(key: string, content: Buffer | undefined): void {
    if (content) super.set(FOLDER + key, content)
    else super.delete(FOLDER + key)
  }
}
