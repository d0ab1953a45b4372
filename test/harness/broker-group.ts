import type { TestContext } from 'node:test'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { RealRandom } from '#ternmq/base/host/real/real-random.ts'
import { MemoryDisk } from '#ternmq/base/host/simulated/memory-disk.ts'
import type { Host } from '#ternmq/base/host.ts'
import { RELEASE } from '#ternmq/base/release.ts'
import type { Module } from '#ternmq/modules/contract/module.ts'
import type { ReplicationStatus } from '#ternmq/protocol/body/replication-status.ts'
import { loadConfig } from '#ternmq/server/config/load-config.ts'
import { System } from '#ternmq/server/system/system.ts'
import { freePorts } from './free-ports.ts'
import type { TestSystem } from './test-system.ts'

/** A broker of a group, with its store in memory. It has a NameServer if `namesrvPort` is set. */
export class GroupBroker {
  readonly log: string[] = []
  readonly disk = new MemoryDisk({ clock: new RealClock() })
  system: System | undefined
  /** The release that it plays, from its next start on. */
  release = RELEASE
  /** Protocols besides the built-in ones, from its next start on. */
  moreModules: readonly Module[] = []
  readonly settings: Readonly<Record<string, string>>

  constructor(settings: Readonly<Record<string, string>>) {
    this.settings = settings
  }

  get address(): string {
    return `127.0.0.1:${this.settings.listenPort}`
  }

  get status(): ReplicationStatus | undefined {
    return this.system?.broker?.replication?.status()
  }

  async start(changed: Readonly<Record<string, string>> = {}): Promise<void> {
    const put = (_fields: object, text: string): void => void this.log.push(text)
    const log = { debug: () => undefined, info: put, warn: put, error: put }
    const host: Host = {
      clock: new RealClock(),
      disk: this.disk,
      log,
      net: new RealNet(log),
      random: new RealRandom(),
      release: this.release,
      memoryBytes: 8 * 1024 ** 3,
    }
    const flags = { ...this.settings, ...changed }
    const line = { flags, file: undefined, isInsecureOpen: false, environment: {} }
    const config = await loadConfig(host, { ...line, moreModules: this.moreModules })
    const hasNamesrv = this.settings.namesrvPort !== undefined
    this.system = new System({ host, config, processId: 1, hasNamesrv, hasBroker: true })
    await this.system.start()
  }

  async stop(): Promise<void> {
    await this.system?.close()
    this.system = undefined
  }
}

/** Creates brokers of the name `group`, which register with the NameServer of the test. */
export async function groupOf(t: TestContext, test: TestSystem, count: number): Promise<GroupBroker[]> {
  const brokers: GroupBroker[] = []
  for (let id = 0; id < count; id++) {
    const { broker } = await freePorts()
    brokers.push(new GroupBroker(settingsOf(id, { broker, namesrvAddr: test.namesrv })))
  }
  t.after(() => Promise.all(brokers.map((broker) => broker.stop())))
  return brokers
}

/** A master and a slave on two machines. Each has a NameServer, and both register with both. */
export async function pairOf(t: TestContext): Promise<{
  readonly brokers: readonly [GroupBroker, GroupBroker]
  readonly namesrvs: readonly [string, string]
}> {
  const ports = [await freePorts(), await freePorts()] as const
  const namesrvs = [`127.0.0.1:${ports[0].namesrv}`, `127.0.0.1:${ports[1].namesrv}`] as const
  const brokerOf = (id: 0 | 1): GroupBroker => {
    const { broker, namesrv } = ports[id]
    const settings = settingsOf(id, { broker, namesrvAddr: namesrvs.join(';') })
    return new GroupBroker({ ...settings, namesrvPort: String(namesrv) })
  }
  const brokers = [brokerOf(0), brokerOf(1)] as const
  t.after(() => Promise.all(brokers.map((broker) => broker.stop())))
  return { brokers, namesrvs }
}

function settingsOf(
  id: number,
  { broker, namesrvAddr }: { readonly broker: number; readonly namesrvAddr: string },
): Readonly<Record<string, string>> {
  const role = id === 0 ? { brokerRole: 'ASYNC_MASTER' } : { brokerRole: 'SLAVE', brokerId: String(id) }
  return {
    ...role,
    brokerName: 'group',
    listenPort: String(broker),
    namesrvAddr,
    storePathRootDir: '/store',
    mappedFileSizeCommitLog: String(1024 * 1024),
    mappedFileSizeConsumeQueue: '60000',
    maxHashSlotNum: '1000',
    maxIndexNum: '4000',
  }
}
