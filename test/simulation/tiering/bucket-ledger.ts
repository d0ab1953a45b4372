import assert from 'node:assert/strict'
import type { Bucket } from '#ternmq/base/bucket.ts'
import { MemoryObjects } from '#ternmq/base/host/simulated/memory-bucket.ts'
import { readDocument, readHistory, readManifest } from '#ternmq/tiering/format/manifest-log.ts'
import { VolumeMemberKeys } from '#ternmq/tiering/format/member-keys.ts'
import {
  type LoadedManifest,
  manifestKeyOf,
  manifestNumberOf,
  type SnapshotBase,
} from '#ternmq/tiering/format/tier-manifest.ts'
import { failRun, type Stage } from './stage.ts'

/** Checks each change of the bucket (I57). Injected damage does not reach it. */
export class BucketLedger {
  last: LoadedManifest | undefined
  readonly #stage: Stage
  /** All that was ever written. */
  readonly #written: MemoryObjects
  readonly #reader: Bucket
  readonly #members: VolumeMemberKeys
  readonly #present = new Set<string>()
  #needed = new Set<string>()
  #checks = Promise.resolve()

  constructor(stage: Stage) {
    this.#stage = stage
    this.#written = new MemoryObjects(stage.clock)
    this.#reader = this.#written.open()
    this.#members = new VolumeMemberKeys(this.#reader)
  }

  get orphans(): string[] {
    return [...this.#present].filter((key) => !this.#needed.has(key))
  }

  get needed(): string[] {
    return [...this.#needed]
  }

  /** Undefined if it was deleted. */
  contentOf(key: string): Buffer | undefined {
    return this.#present.has(key) ? this.#written.objects.get(key) : undefined
  }

  written(key: string, content: Buffer): void {
    this.#check(async () => {
      assert(this.contentOf(key)?.equals(content) !== false, `I57: ${key} was overwritten`)
      this.#written.objects.set(key, content)
      this.#present.add(key)
      const number = manifestNumberOf(key) ?? 0
      if (number > (this.last?.manifest.number ?? 0)) await this.#published(number)
    })
  }

  deleted(key: string): void {
    this.#check(() => {
      assert(
        !this.#needed.has(key),
        `I57: ${key} was deleted, but manifest ${this.last?.manifest.number} needs it`,
      )
      if (this.#present.delete(key) && key.includes('-segment-')) this.#stage.tally.add('swept segment')
    })
  }

  #check(check: () => Promise<void> | void): void {
    this.#checks = this.#checks.then(check).catch(failRun)
  }

  async #published(number: number): Promise<void> {
    const { last } = this
    const manifest = await readManifest(this.#reader, number)
    const { epoch, snapshot, sortedEnd } = manifest
    const history =
      last && last.manifest.history === manifest.history
        ? last.history
        : await readHistory(this.#reader, manifest)
    const base =
      last?.manifest.snapshot?.base === snapshot?.base
        ? last?.base
        : snapshot && (await readDocument<SnapshotBase>(this.#reader, snapshot.base))
    this.last = { base, history, manifest }
    this.#stage.log.info(
      { number, epoch, sortedEnd, end: snapshot?.log.end, history: history.length },
      'MANIFEST',
    )
    if (last && history !== last.history) this.#count(last, this.last)
    this.#needed = (await this.#members.neededBy(this.last)).add(manifestKeyOf(number))
    assert(epoch >= (last?.manifest.epoch ?? 0), `I57: manifest ${number} has the former epoch ${epoch}`)
    for (const key of this.#needed)
      assert(this.#present.has(key), `I57: manifest ${number} needs the missing ${key}`)
  }

  #count(last: LoadedManifest, next: LoadedManifest): void {
    const { log, tally } = this.#stage
    const named = new Set([
      ...last.history.map(({ object }) => object),
      ...Object.values(last.base?.copies ?? {}).map(({ key }) => key),
    ])
    log.debug({ history: next.history }, 'HISTORY')
    for (const { object } of next.history.filter((each) => !named.has(each.object))) {
      if (object.includes('-volume-')) tally.add('fold')
      else tally.add(this.#needed.has(object) ? 'unfold' : 'new history')
    }
  }
}
