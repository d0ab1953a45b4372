import { MqError, messageOf } from '../../../base/errors.ts'
import type { MachineFacts } from '../../../base/machine-facts.ts'
import type { VerbContext } from '../../verb.ts'
import type { DiskSpeed, Machine, TrialShape } from './machine.ts'
import { type MachineResources, type MessageCost, type Sizing, sizingOf, type Workload } from './sizing.ts'
import { type SendFigures, TrialLoad } from './trial-load.ts'

const MIB = 1024 ** 2

/** The message sizes to benchmark. The result table has a row for each size and producer count. */
const SIZES = [128, 1024, 16 * 1024, 256 * 1024]
const PRODUCERS = [1, 8, 64]

/** How many bytes the benchmark may write: per result row, for the user's workload, and for the disk test. */
const ROW_BYTES = 128 * MIB
const LOAD_BYTES = 512 * MIB
const DISK_TEST_BYTES = 1024 * MIB

/** The network speed assumed if neither the system nor the user states one. */
const ASSUMED_MBIT = 1000

/** The workload for which the user wants a cluster sized. */
export interface CapacityQuery extends Workload, TrialShape {
  readonly size: number
  readonly producers: number
  readonly dir: string
  /** How long to run the user's load. The other measurements each take a fraction of this time. */
  readonly seconds: number
  readonly warmSeconds: number
  /** The core count of the planned machines, if it differs from this machine's. */
  readonly cores: number | undefined
  readonly diskBytes: number | undefined
  readonly networkMbit: number | undefined
}

export interface CapacityResult {
  readonly question: CapacityQuery
  readonly facts: MachineFacts
  readonly disk: DiskSpeed
  readonly loopbackBytesPerS: number
  /** The send measurements of a single broker. */
  readonly table: readonly SendFigures[]
  /** The measurement with the user's message size, producer count and replica count. */
  readonly load: SendFigures
  readonly cost: MessageCost
  readonly supply: MachineResources
  /** The source of the network speed that the sizing uses. */
  readonly networkFrom: 'option' | 'link' | 'assumed' | 'loopback'
  readonly sizing: Sizing
}

/** Measures this machine, one load at a time, and calculates the size of a cluster of such machines. */
export class CapacityRun {
  readonly #context: VerbContext
  readonly #machine: Machine
  readonly #query: CapacityQuery
  #steps = 0

  constructor(context: VerbContext, machine: Machine, question: CapacityQuery) {
    this.#context = context
    this.#machine = machine
    this.#query = question
  }

  async run(): Promise<CapacityResult> {
    const question = this.#query
    const facts = await this.#machine.facts(question.dir)
    refuseFullDisk(facts, question)
    try {
      return await this.#measure(facts)
    } catch (cause) {
      if (this.#context.signal.aborted) throw new MqError('refused', 'The measurement was interrupted.')
      throw new MqError('refused', `The measurement in ${facts.dir} failed: ${messageOf(cause)}`, { cause })
    }
  }

  async #measure(facts: MachineFacts): Promise<CapacityResult> {
    const question = this.#query
    const ms = question.seconds * 1000
    const disk = await this.#step(() =>
      this.#machine.measureDisk(facts.dir, { ms: ms / 3, bytesMax: DISK_TEST_BYTES }),
    )
    const loopbackBytesPerS = await this.#step(() => this.#machine.measureLoopback(ms / 10))
    const table = await this.#withBrokers(1, (trial) => this.#measureSizeTable(trial, ms / 10))
    const { load, readUs } = await this.#withBrokers(question.replicas, (trial) =>
      this.#measureWorkload(trial, ms),
    )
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

  async #measureSizeTable(trial: TrialLoad, ms: number): Promise<SendFigures[]> {
    await this.#warmUp(trial, { size: 128, producers: 64 })
    const rows: SendFigures[] = []
    for (const size of SIZES) {
      const body = this.#machine.randomBytes(size)
      for (const producers of PRODUCERS)
        rows.push(await this.#step(() => trial.send({ body, producers, ms, bytesMax: ROW_BYTES })))
    }
    return rows
  }

  async #measureWorkload(trial: TrialLoad, ms: number): Promise<{ load: SendFigures; readUs: number }> {
    const { producers, size, warmSeconds } = this.#query
    await this.#warmUp(trial, { size, producers })
    const body = this.#machine.randomBytes(size)
    const load = await this.#step(() => trial.send({ body, producers, ms, bytesMax: LOAD_BYTES - ROW_BYTES }))
    const readUs = await this.#step(async () => {
      await trial.read('warm-up', warmSeconds * 500)
      return trial.read('measured', ms / 3)
    })
    return { load, readUs }
  }

  /** Runs a warm-up load, because V8 compiles a broker's code during its first messages. */
  async #warmUp(
    trial: TrialLoad,
    { producers, size }: Pick<CapacityQuery, 'size' | 'producers'>,
  ): Promise<void> {
    const body = this.#machine.randomBytes(size)
    const ms = this.#query.warmSeconds * 1000
    await this.#step(() => trial.send({ body, producers, ms, bytesMax: ROW_BYTES }))
  }

  async #withBrokers<Result>(replicas: number, use: (trial: TrialLoad) => Promise<Result>): Promise<Result> {
    const { dir, flushDiskType } = this.#query
    const brokers = await this.#machine.startBrokers(dir, { replicas, flushDiskType })
    try {
      return await use(new TrialLoad(brokers, this.#context))
    } finally {
      await brokers.stop()
    }
  }

  async #step<Result>(measure: () => Promise<Result>): Promise<Result> {
    // The total is one step per result row, plus six: disk, loopback, two warm-ups, sends and reads.
    this.#context.progress(this.#steps++, SIZES.length * PRODUCERS.length + 6, 'measurements')
    const result = await measure()
    this.#context.signal.throwIfAborted()
    return result
  }
}

/** Refuses to measure if the test data could fill a disk that other programs use. */
function refuseFullDisk(
  { dir, freeBytes }: MachineFacts,
  { producers, replicas, size }: CapacityQuery,
): void {
  // Allow extra disk space, because each producer may have a message in flight when the byte limit is reached.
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
  { networkMbit }: CapacityQuery,
  { link }: MachineFacts,
  loopbackBytesPerS: number,
): { bytesPerS: number; from: CapacityResult['networkFrom'] } {
  const bytesPerS = ((networkMbit ?? link?.mbit ?? ASSUMED_MBIT) * 1e6) / 8
  if (networkMbit !== undefined) return { bytesPerS, from: 'option' }
  // Cap at the loopback speed, because virtual interfaces report speeds that the machine cannot reach.
  if (loopbackBytesPerS < bytesPerS) return { bytesPerS: loopbackBytesPerS, from: 'loopback' }
  return { bytesPerS, from: link ? 'link' : 'assumed' }
}
