import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { smallFiles } from '../../faults/fault-store.ts'
import type { Lab } from '../../faults/lab.ts'
import { SmallDisk } from '../../faults/small-disk.ts'
import type { BrokerOptions, BrokerProcess } from '../../harness/broker-process.ts'
import type { Ports } from '../../harness/free-ports.ts'

/** Sparse: it takes only the space of its files. */
const DISK_BYTES = 4 * 1024 ** 3

/** Settings of both brokers. No limits by disk usage: only a failed write reveals a full disk. */
const common = {
  ...smallFiles,
  brokerName: 'broker-a',
  defaultTopicQueueNums: '4',
  diskMaxUsedSpaceRatio: '100',
  diskSpaceWarningLevelRatio: '100',
}

type Settings = Readonly<Record<string, string>>
type Launch = Pick<BrokerOptions, 'args' | 'prefix'>

/** The place of one broker: its disk, its ports and its process. */
export class Site {
  /** Undefined if this machine does not allow to mount one. */
  readonly disk: SmallDisk | undefined
  readonly ports: Ports
  /** Directory of the store. */
  readonly dir: string
  readonly #lab: Lab
  readonly #launch: Launch
  #role: Settings = {}
  #broker: BrokerProcess | undefined

  constructor(lab: Lab, ports: Ports, hasDisk: boolean, launch: Launch = {}) {
    this.#launch = launch
    this.#lab = lab
    this.ports = ports
    this.disk = hasDisk ? SmallDisk.make(lab, DISK_BYTES) : undefined
    this.dir = join(this.disk?.dir ?? lab.newDir('site'), 'store')
  }

  get broker(): BrokerProcess {
    if (!this.#broker) throw new Error('the broker was never started')
    return this.#broker
  }

  /** Starts the broker in a role, or in the former one. */
  async start(role: Settings = this.#role): Promise<void> {
    this.#role = role
    const namesrvAddr = `127.0.0.1:${this.ports.namesrv}`
    this.#broker = await this.#lab.broker({
      ...this.#launch,
      command: 'broker',
      dir: this.dir,
      ports: this.ports,
      settings: { ...common, namesrvAddr, ...role },
    })
  }

  /** Deletes the store of a broker that was killed. */
  erase(): void {
    rmSync(this.dir, { recursive: true })
  }
}
