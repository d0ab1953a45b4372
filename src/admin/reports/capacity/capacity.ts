import { MqError, messageOf } from '../../../base/errors.ts'
import type { MachineFacts } from '../../../base/machine-facts.ts'
import type { VerbContext } from '../../verb.ts'
import type { DiskSpeed, Machine, TrialShape } from './machine.ts'
import { type Cost, type Demand, type Sizing, type Supply, sizingOf } from './sizing.ts'
import { type SendFigures, TrialLoad } from './trial-load.ts'

const MIB = 1024 ** 2

/** The table has a row for each size with each number of producers. */
const SIZES = [128, 1024, 16 * 1024, 256 * 1024]
const PRODUCERS = [1, 8, 64]

/** Most bytes of bodies for a row of the table, for the user's load with its warm-up, and for the disk. */
const ROW_BYTES = 128 * MIB
const LOAD_BYTES = 512 * MIB
const DISK_BYTES = 1024 * MIB

/** Used if neither the system nor the user states the speed of the network. */
const ASSUMED_MBIT = 1000

/** What the user wants to know. */
export interface Question extends Demand, TrialShape {
  readonly size: number
  readonly producers: number
  readonly dir: string
  /** Duration of the user's load. The other measurements take a part of it. */
  readonly seconds: number
  readonly warmSeconds: number
  /** Of the planned machines, where they differ from this one. */
  readonly cores: number | undefined
  readonly diskBytes: number | undefined
  readonly networkMbit: number | undefined
}

export interface Capacity {
  readonly question: Question
  readonly facts: MachineFacts
  readonly disk: DiskSpeed
  readonly loopbackBytesPerS: number
  /** Of a single broker. */
  readonly table: readonly SendFigures[]
  /** Of the user's size, producers and replicas. */
  readonly load: SendFigures
  readonly cost: Cost
  readonly supply: Supply
  /** Where the speed of the network in `supply` comes from. */
  readonly networkFrom: 'option' | 'link' | 'assumed' | 'loopback'
  readonly sizing: Sizing
}

/** Measures this machine, one load at a time, and calculates the size of a cluster of such machines. */
export class CapacityRun {
  readonly #context: VerbContext
  readonly #machine: Machine
  readonly #question: Question
  #steps = 0

  constructor(context: VerbContext, machine: Machine, question: Question) {
    this.#context = context
    this.#machine = machine
    this.#question = question
  }

  async go(): Promise<Capacity> {
    const question = this.#question
    const facts = await this.#machine.facts(question.dir)
    refuseFullDisk(facts, question)
    try {
      return await this.#measure(facts)
    } catch (cause) {
      if (this.#context.signal.aborted) throw new MqError('refused', 'The measurement was interrupted.')
      throw new MqError('refused', `The measurement in ${facts.dir} failed: ${messageOf(cause)}`, { cause })
    }
  }

  async #measure(facts: MachineFacts): Promise<Capacity> {
    const question = this.#question
    const ms = question.seconds * 1000
    const disk = await this.#step(() =>
      this.#machine.measureDisk(facts.dir, { ms: ms / 3, bytesMax: DISK_BYTES }),
    )
    const loopbackBytesPerS = await this.#step(() => this.#machine.measureLoopback(ms / 10))
    const table = await this.#withBrokers(1, (trial) => this.#table(trial, ms / 10))
    const { load, readUs } = await this.#withBrokers(question.replicas, (trial) => this.#load(trial, ms))
    const cost = { sendUs: load.cpuUs, readUs, recordBytes: load.recordBytes }
    const network = networkOf(question, facts, loopbackBytesPerS)
    const supply = {
      cores: question.cores ?? facts.cores,
      diskBytes: question.diskBytes ?? facts.diskBytes,
      writeBytesPerS: disk.writeBytesPerS,
      networkBytesPerS: network.bytesPerS,
    }
    const measured = { facts, disk, loopbackBytesPerS, table, load, cost, supply }
    return { question, ...measured, networkFrom: network.from, sizing: sizingOf(question, cost, supply) }
  }

  async #table(trial: TrialLoad, ms: number): Promise<SendFigures[]> {
    await this.#warm(trial, { size: 128, producers: 64 })
    const rows: SendFigures[] = []
    for (const size of SIZES) {
      const body = this.#machine.randomBytes(size)
      for (const producers of PRODUCERS)
        rows.push(await this.#step(() => trial.send({ body, producers, ms, bytesMax: ROW_BYTES })))
    }
    return rows
  }

  async #load(trial: TrialLoad, ms: number): Promise<{ load: SendFigures; readUs: number }> {
    const { producers, size, warmSeconds } = this.#question
    await this.#warm(trial, { size, producers })
    const body = this.#machine.randomBytes(size)
    const load = await this.#step(() => trial.send({ body, producers, ms, bytesMax: LOAD_BYTES - ROW_BYTES }))
    const readUs = await this.#step(async () => {
      await trial.read('warm-up', warmSeconds * 500)
      return trial.read('measured', ms / 3)
    })
    return { load, readUs }
  }

  /** V8 compiles the code of a broker during its first messages. */
  async #warm(trial: TrialLoad, { producers, size }: Pick<Question, 'size' | 'producers'>): Promise<void> {
    const body = this.#machine.randomBytes(size)
    const ms = this.#question.warmSeconds * 1000
    await this.#step(() => trial.send({ body, producers, ms, bytesMax: ROW_BYTES }))
  }

  async #withBrokers<Result>(replicas: number, use: (trial: TrialLoad) => Promise<Result>): Promise<Result> {
    const { dir, flushDiskType } = this.#question
    const brokers = await this.#machine.startBrokers(dir, { replicas, flushDiskType })
    try {
      return await use(new TrialLoad(brokers, this.#context))
    } finally {
      await brokers.stop()
    }
  }

  async #step<Result>(measure: () => Promise<Result>): Promise<Result> {
    // besides the table: disk, loopback, two warm-ups, sends and reads
    this.#context.progress(this.#steps++, SIZES.length * PRODUCERS.length + 6, 'measurements')
    const result = await measure()
    this.#context.signal.throwIfAborted()
    return result
  }
}

/** The measurement must not fill a disk that other programs use. */
function refuseFullDisk({ dir, freeBytes }: MachineFacts, { producers, replicas, size }: Question): void {
  // each producer may have a message in flight when the limit is reached
  const loadBytes = LOAD_BYTES + 2 * producers * size
  const written = Math.max(SIZES.length * PRODUCERS.length * ROW_BYTES, replicas * loadBytes)
  const neededGib = Math.ceil((written * 2) / 1024 / MIB)
  if (freeBytes >= neededGib * 1024 * MIB) return
  throw new MqError(
    'refused',
    `The measurement needs ${neededGib} GiB of free space, and ${dir} has ${Math.floor(freeBytes / MIB)} MiB. Choose another folder with --dir.`,
  )
}

function networkOf(
  { networkMbit }: Question,
  { link }: MachineFacts,
  loopbackBytesPerS: number,
): { bytesPerS: number; from: Capacity['networkFrom'] } {
  const bytesPerS = ((networkMbit ?? link?.mbit ?? ASSUMED_MBIT) * 1e6) / 8
  if (networkMbit !== undefined) return { bytesPerS, from: 'option' }
  // virtual interfaces state speeds that the machine cannot reach
  if (loopbackBytesPerS < bytesPerS) return { bytesPerS: loopbackBytesPerS, from: 'loopback' }
  return { bytesPerS, from: link ? 'link' : 'assumed' }
}
