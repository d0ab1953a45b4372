import type {
  Engine,
  EngineEntry,
  EngineMessage,
  EngineOptions,
  LogPosition,
  NodeChange,
  Progress,
  Ready,
} from '#ternmq/replication/raft/engine/engine.ts'
import type { EtcdProcess } from './etcd-process.ts'

/** `ready` of etcd/records.go. */
interface EtcdReady extends Pick<Ready, 'role' | 'leader' | 'term' | 'vote' | 'applicable' | 'snapshot'> {
  readonly entries?: readonly (Omit<EngineEntry, 'data'> & { readonly data?: string })[]
  readonly messages?: readonly (Omit<EngineMessage, 'bytes'> & { readonly bytes: string })[]
}

/** etcd's engine, as far as the scenarios need it: no timeouts, weights, slow disks or lost entries. */
export class EtcdEngine implements Engine {
  readonly #process: EtcdProcess
  readonly #node: number

  constructor(process: EtcdProcess, options: EngineOptions) {
    this.#process = process
    this.#node = options.node
    const entries = options.stored.entries.map((entry) => ({ ...entry, data: entry.data.toString('base64') }))
    this.#call('start', {
      options: { ...options, random: undefined, stored: { ...options.stored, entries } },
    })
  }

  tick(): void {
    this.#call('tick')
  }

  campaign(): void {
    this.#call('campaign')
  }

  transfer(number: number): void {
    this.#call('transfer', { number })
  }

  propose(data: Buffer): boolean {
    return this.#call('propose', { entry: { data: data.toString('base64') } }) === true
  }

  proposeChange(change: NodeChange, data: Buffer): boolean {
    return this.#call('propose', { entry: { change, data: data.toString('base64') } }) === true
  }

  step(_: number, bytes: Buffer): void {
    this.#call('step', { entry: { data: bytes.toString('base64') } })
  }

  ready(): Ready | undefined {
    const ready = this.#call<EtcdReady>('ready')
    if (ready === undefined) return undefined
    const { entries = [], messages = [] } = ready
    return {
      ...ready,
      number: 0,
      entries: entries.map(({ index, term, change, data = '' }) => ({
        index,
        term,
        change,
        data: Buffer.from(data, 'base64'),
      })),
      messages: [],
      persistedMessages: messages.map((message) => ({
        ...message,
        bytes: Buffer.from(message.bytes, 'base64'),
      })),
    }
  }

  persisted(): void {
    // `ready` has done it
  }

  applied(number: number): void {
    this.#call('applied', { number })
  }

  offerSnapshot(entry: LogPosition, voters: readonly number[], learners: readonly number[]): void {
    this.#call('offerSnapshot', { entry, nodes: { voters, learners } })
  }

  compact(number: number): void {
    this.#call('compact', { number })
  }

  progressOf(number: number): Progress | undefined {
    return this.#call('progressOf', { number })
  }

  resetProgress(): void {
    throw new Error("etcd's engine cannot forget the progress of a node")
  }

  unreachable(number: number): void {
    this.#call('unreachable', { number })
  }

  snapshotFailed(number: number): void {
    this.#call('snapshotFailed', { number })
  }

  #call<Result>(name: string, fields: object = {}): Result | undefined {
    return this.#process.call({ node: this.#node, name, ...fields })
  }
}
