import { dirname } from 'node:path'
import { messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import { RateLimitedLog } from '../../base/rate-limited-log.ts'
import { jsonLine, type SavedState } from '../../base/saved-state.ts'
import { StateFile } from '../../base/store-file.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import type { QueueData } from '../../protocol/body/topic-route-data.ts'
import { JsonFields, readText } from '../../protocol/json/json-fields.ts'
import { isWritable, Permission } from '../../protocol/model/permission.ts'
import { makeDirectory } from '../kv-config.ts'
import type { KeptGroup } from './kept-groups.ts'
import { mayRouteByKey } from './kept-route.ts'
import type { RouteTable } from './route-table.ts'

const SAVE_DELAY_MS = 1000

interface SavedGroup extends KeptGroup {
  readonly name: string
  /** Space-separated topic names, keyed by their number of writable queues. */
  readonly topics: Record<string, string>
}

interface SavedKeptQueues {
  readonly groups: readonly SavedGroup[]
}

export const KEPT_QUEUES_FILE = new StateFile<SavedKeptQueues>('namesrv/keptQueues.json', {
  about: 'queues of the topics on several groups, which stay in the routes while a group is down',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  mayBeDeleted: true,
  backup: 'leftOut',
  codec: {
    encode: jsonLine,
    decode: (content) => {
      const groups = JsonFields.ofFile(content, 'kept queues').objects('groups', (fields) => ({
        name: fields.text('name'),
        cluster: fields.text('cluster'),
        catalogue: fields.optionalText('catalogue'),
        topics: Object.fromEntries(fields.table('topics', readText)),
      }))
      return { groups }
    },
  },
})

type KeptQueuesFileParts = Pick<Host, 'clock' | 'disk' | 'log'>

/** Saves the queues that stay in routes while their broker group is down, so that they survive a restart. */
export class KeptQueuesFile {
  /** Names of the broker groups that were read from the file at startup. */
  readonly restored: string[] = []
  readonly #host: KeptQueuesFileParts
  readonly #routes: RouteTable
  readonly #file: SavedState<SavedKeptQueues>
  readonly #log: RateLimitedLog
  #timer: Timer | undefined
  #saving = Promise.resolve()
  #isStopped = false

  constructor(host: KeptQueuesFileParts, path: string, routes: RouteTable) {
    this.#host = host
    this.#routes = routes
    this.#file = KEPT_QUEUES_FILE.at(host.disk, path)
    this.#log = new RateLimitedLog(host.log, host.clock)
    try {
      this.#file.repair(host)
      for (const group of this.#file.read()?.groups ?? []) this.#restore(group)
    } catch (error) {
      this.#warn('read', error)
    }
  }

  scheduleSave(): void {
    if (!this.#isStopped) this.#timer ??= this.#host.clock.after(SAVE_DELAY_MS, () => this.#saveNext())
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    if (this.#timer) this.#saveNext()
    await this.#saving
  }

  #restore({ catalogue, cluster, name, topics }: SavedGroup): void {
    const shared = { brokerName: name, readQueueNums: 0, perm: Permission.WRITE, topicSysFlag: 0 }
    const entries = Object.entries(topics).flatMap(([count, names]) => {
      const queues = { ...shared, writeQueueNums: Number(count) }
      return names.split(' ').map((topic) => [topic, queues] as const)
    })
    this.#routes.restoreKeptGroup(name, { catalogue, cluster }, entries)
    this.restored.push(name)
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
      if (all.length > 1 && mayRouteByKey(topic))
        for (const queues of all) this.#addQueues(saved, topic, queues)
    }
    if (saved.size === 0 && !disk.statSync(this.#file.path)) return
    makeDirectory(disk, dirname(this.#file.path))
    await this.#file.replace({ groups: [...saved.values()] })
  }

  #addQueues(saved: Map<string, SavedGroup>, topic: string, queues: QueueData): void {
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
