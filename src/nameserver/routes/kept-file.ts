import { dirname } from 'node:path'
import { messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import { jsonLine, type SavedState } from '../../base/saved-state.ts'
import { SparseLog } from '../../base/sparse-log.ts'
import { StateFile } from '../../base/store-file.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import type { QueueData } from '../../protocol/body/topic-route-data.ts'
import { JsonFields, readText } from '../../protocol/json/json-fields.ts'
import { isWritable, Permission } from '../../protocol/model/permission.ts'
import { makeDirectory } from '../kv-config.ts'
import type { KeptGroup } from './kept-groups.ts'
import { hasKeys } from './kept-route.ts'
import type { RouteTable } from './route-table.ts'

const SAVE_DELAY_MS = 1000
const RENEW_MS = 60_000

/**
 * A file of this age can have groups that were retired meanwhile, as under 0.12.0, which leaves no trace of its run.
 * Those that no catalogue vouches for get this time to return.
 */
const STALE_MS = 600_000

interface SavedGroup extends KeptGroup {
  readonly name: string
  /** Names separated by spaces, by their number of writable queues. */
  readonly topics: Record<string, string>
}

interface Saved {
  readonly savedMs: number
  readonly groups: readonly SavedGroup[]
}

export const KEPT_FILE = new StateFile<Saved>('namesrv/keptQueues.json', {
  about: 'queues of the topics on several groups, which stay in the routes while a group is down',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  mayBeDeleted: true,
  backup: 'leftOut',
  codec: {
    encode: jsonLine,
    decode: (content) => {
      const file = JsonFields.ofFile(content, 'kept queues')
      const groups = file.objects('groups', (fields) => ({
        name: fields.text('name'),
        cluster: fields.text('cluster'),
        catalogue: fields.optionalText('catalogue'),
        topics: Object.fromEntries(fields.table('topics', readText)),
      }))
      return { savedMs: file.optionalInteger('savedMs') ?? 0, groups }
    },
  },
})

type Parts = Pick<Host, 'clock' | 'disk' | 'log'>

/** Saves the queues of the kept groups, so that a NameServer has them after its restart. */
export class KeptFile {
  /** The groups that the file had at the start. */
  readonly restored: string[] = []
  readonly #host: Parts
  readonly #routes: RouteTable
  readonly #file: SavedState<Saved>
  readonly #log: SparseLog
  #timer: Timer | undefined
  #renewal: Timer | undefined
  /** Runs while groups of a stale file may return. The file stays stale meanwhile. */
  #expiry: Timer | undefined
  #saving = Promise.resolve()
  #isStopped = false

  constructor(host: Parts, path: string, routes: RouteTable) {
    this.#host = host
    this.#routes = routes
    this.#file = KEPT_FILE.at(host.disk, path)
    this.#log = new SparseLog(host.log, host.clock)
    try {
      this.#file.mend(host)
      const { groups = [], savedMs = 0 } = this.#file.read() ?? {}
      for (const group of groups) this.#restore(group)
      if (groups.length > 0 && Math.abs(host.clock.nowMs() - savedMs) > STALE_MS)
        this.#expiry = host.clock.after(STALE_MS, () => this.#expire())
    } catch (error) {
      this.#warn('read', error)
    }
  }

  changed(): void {
    if (!this.#isStopped) this.#timer ??= this.#host.clock.after(SAVE_DELAY_MS, () => this.#saveNext())
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#renewal?.cancel()
    this.#expiry?.cancel()
    if (this.#timer) this.#saveNext()
    await this.#saving
  }

  #restore({ catalogue, cluster, name, topics }: SavedGroup): void {
    const shared = { brokerName: name, readQueueNums: 0, perm: Permission.WRITE, topicSysFlag: 0 }
    const entries = Object.entries(topics).flatMap(([count, names]) => {
      const queues = { ...shared, writeQueueNums: Number(count) }
      return names.split(' ').map((topic) => [topic, queues] as const)
    })
    this.#routes.restore(name, { catalogue, cluster }, entries)
    this.restored.push(name)
    this.#routes.kept.unheard.add(name)
  }

  #expire(): void {
    const { kept } = this.#routes
    this.#expiry = undefined
    for (const name of kept.downWithoutCatalogue()) if (kept.unheard.has(name)) kept.forget(name)
    this.changed()
  }

  #saveNext(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#saving = this.#saving.then(() => this.#save()).catch((error) => this.#warn('write', error))
  }

  async #save(): Promise<void> {
    const { clock, disk } = this.#host
    const slices = new WorkSlices(clock, 4096)
    const saved = new Map<string, SavedGroup>()
    for (const [topic, all] of this.#routes.allQueues()) {
      if (slices.isDue()) await slices.pause()
      if (all.length > 1 && hasKeys(topic)) for (const queues of all) this.#add(saved, topic, queues)
    }
    if (saved.size === 0 && !disk.statSync(this.#file.path)) return
    const groups = [...saved.values()]
    this.#renewal?.cancel()
    if (!this.#isStopped && groups.some(({ catalogue }) => !catalogue))
      this.#renewal = clock.after(RENEW_MS, () => this.changed())
    makeDirectory(disk, dirname(this.#file.path))
    await this.#file.replace({ savedMs: this.#expiry ? 0 : clock.nowMs(), groups })
  }

  #add(saved: Map<string, SavedGroup>, topic: string, queues: QueueData): void {
    const { brokerName: name, perm, writeQueueNums } = queues
    const group = this.#routes.kept.all.get(name)
    if (!group || !isWritable(perm)) return
    const entry = saved.get(name) ?? { name, ...group, topics: {} }
    const before = entry.topics[writeQueueNums]
    entry.topics[writeQueueNums] = before === undefined ? topic : `${before} ${topic}`
    saved.set(name, entry)
  }

  #warn(action: 'read' | 'write', error: unknown): void {
    this.#log.warn(
      { path: this.#file.path, error: messageOf(error) },
      `cannot ${action} the kept queues, so keys can move while a group is down after a restart of this NameServer`,
    )
  }
}
