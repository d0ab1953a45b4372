import assert from 'node:assert/strict'
import { basename } from 'node:path'
import { PAGE_BYTES } from '#ternmq/base/host/simulated/page-image.ts'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Disk } from '#ternmq/base/host.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { checksummedEnd } from '#ternmq/store/checksums/saved-checksums.ts'
import { declared, STORE } from '../declared-files.ts'
import {
  contentOf,
  type Damage,
  FILE_FAULTS,
  type FileFault,
  inflict,
  pathsIn,
  planDamage,
} from '../machine/file-faults.ts'
import type { World } from '../machine/machine.ts'
import { silent } from '../schedules.ts'
import { isLogFile, LOG_FOLDER, startOf } from './replica-state.ts'
import type { ServerMachine } from './server-machine.ts'

/** What a device can do to a file that is open. */
const DECAY: readonly FileFault[] = ['flipped', 'zeroed']

/** A damaged log file. */
interface Unrepaired {
  readonly path: string
  /** Its committed part before the damage. */
  readonly content: Buffer
}

/**
 * Damages files of running replicas, and knows which logs and segments are not repaired yet. The caller ensures
 * that all replicas are complete before, so that each message keeps an intact copy.
 */
export class StoreDamage {
  /** From the end of the saved checksums to a flipped bit after them. Two replicas cannot tell which copy of it is right. */
  withoutChecksum: { readonly from: number; readonly last: number } | undefined
  readonly #world: World
  readonly #unrepaired = new Map<ServerMachine, Unrepaired>()
  /** The names of damaged segments. */
  readonly #segments = new Map<ServerMachine, string>()
  readonly #earlier = new Map<ServerMachine, Disk[]>()
  /** Machines with a damaged file other than the log. A second fault could hit the twin of that file. */
  readonly #hit = new Set<ServerMachine>()
  readonly #scrubbed = new WeakSet<Broker>()

  constructor(world: World) {
    this.#world = world
  }

  /** Whether each damaged log file has its content again, or has expired, and each damaged segment is replaced. */
  get isRepaired(): boolean {
    for (const [machine, { content, path }] of this.#unrepaired) {
      const log = machine.process.isDead ? undefined : machine.system?.broker?.store.log
      if (!log) continue
      const found = contentOf(machine.disk, path)?.subarray(0, content.length)
      if (found ? found.equals(content) : log.minOffset > startOf(path)) this.#unrepaired.delete(machine)
    }
    for (const [machine, name] of this.#segments) {
      const store = machine.process.isDead ? undefined : machine.system?.broker?.store
      if (!store || store.damage.sorted.isIncomplete || store.segments.damage.isWaiting) continue
      if (store.segments.all.every((each) => each.name !== name)) this.#segments.delete(machine)
    }
    return this.#unrepaired.size === 0 && this.#segments.size === 0
  }

  /** The log offset from which on the disk of a machine is intact. */
  intactFrom(machine: ServerMachine): number {
    const file = this.#unrepaired.get(machine)
    return file ? startOf(file.path) + file.content.length : 0
  }

  /** Keeps the present files as old copies. */
  remember(machine: ServerMachine): void {
    this.#earlier.set(machine, [...(this.#earlier.get(machine)?.slice(-2) ?? []), machine.disk.copy()])
  }

  /**
   * Kills the process, and damages one file.
   * @param folder default: that of any declaration, or its file
   */
  strike(machine: ServerMachine, folder?: string): boolean {
    const damage = this.#plan(machine, FILE_FAULTS, folder)
    if (!damage) return false
    this.#note(machine, damage)
    if (isLogFile(damage.path) && damage.fault === 'flipped')
      this.withoutChecksum = { from: savedChecksumsEnd(machine), last: startOf(damage.path) + damage.at }
    machine.crash('kill')
    inflict(machine.disk, damage)
    return true
  }

  /** Damages a file of each machine, in different pages. The processes continue. */
  decay(machines: readonly ServerMachine[], folder?: string): boolean {
    const pages = new Set<string>()
    for (const machine of machines) {
      const damage = this.#plan(machine, DECAY, folder)
      const page = `${damage?.path} ${Math.floor((damage?.at ?? 0) / PAGE_BYTES)}`
      if (!damage || pages.has(page)) continue
      pages.add(page)
      this.#note(machine, damage)
      inflict(machine.disk, damage)
    }
    return pages.size > 0
  }

  /**
   * Lets each broker with a damaged file check its store. Its scrubber would wait a minute first.
   * @param scrubbed the brokers that have done so; it adds to them. Default: those of all calls without it
   */
  scrub(failed: (error: unknown) => void, scrubbed: WeakSet<Broker> = this.#scrubbed): void {
    for (const { process, system } of [...this.#unrepaired.keys(), ...this.#hit]) {
      const broker = system?.broker
      if (!broker || process.isPaused || scrubbed.has(broker)) continue
      scrubbed.add(broker)
      broker.store.scrubber.runPass().catch(failed)
    }
  }

  #plan(machine: ServerMachine, faults: readonly FileFault[], folder?: string): Damage | undefined {
    const { random } = this.#world
    const { disk, process, system } = machine
    const store = system?.broker?.store
    if (!store || process.isDead || (folder !== LOG_FOLDER && this.#hit.has(machine))) return undefined
    const anyOf = <Item>(items: readonly Item[]): Item | undefined => items[randomBelow(random, items.length)]
    const paths = pathsIn(disk).filter(
      (path) =>
        (folder === LOG_FOLDER ? isLogFile(path) : path.startsWith(folder ?? '')) &&
        !isUnused(path, store.confirmedEnd),
    )
    const file = anyOf(declared.all.filter((each) => paths.some((path) => each.covers(path))))
    const [path, fault] = [anyOf(paths.filter((each) => file?.covers(each))), anyOf(faults)]
    if (!path || !fault) return undefined
    return planDamage({ disk, earlier: this.#earlier.get(machine) ?? [] }, { path, fault }, random)
  }

  #note(machine: ServerMachine, { at, fault, path }: Damage): void {
    this.#world.log.info({ address: machine.address, path, fault, at }, 'DAMAGE')
    const content = isLogFile(path) && contentOf(machine.disk, path)
    const end = machine.system?.broker?.store.log.end ?? 0
    if (content) this.#unrepaired.set(machine, { path, content: content.subarray(0, end - startOf(path)) })
    else this.#hit.add(machine)
    if (path.startsWith(LOG_FOLDER) && !isLogFile(path)) this.#segments.set(machine, basename(path))
  }
}

function savedChecksumsEnd({ disk, system }: ServerMachine): number {
  const fileBytes = system?.broker?.store.log.files.fileBytes ?? assert.fail('the broker does not run')
  return checksummedEnd({ disk, fileBytes, logger: silent, rootDir: STORE })
}

function isUnused(path: string, logEnd: number): boolean {
  if (isLogFile(path)) return startOf(path) >= logEnd
  return path.endsWith('.bak') || declared.find(path)?.rules.detectedBy === 'nothing'
}
