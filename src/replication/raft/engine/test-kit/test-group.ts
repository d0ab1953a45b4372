import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import type { Engine, EngineEntry, EngineMessage, EngineOptions, NodeChange, Ready } from '../engine.ts'
import { WasmEngine } from '../wasm-engine.ts'
import { type Members, NOTHING_STORED, type Stored, type Surroundings, TestNode } from './test-node.ts'

export interface GroupOptions extends Partial<Pick<EngineOptions, Limit>> {
  readonly voters?: readonly number[]
  /** Nodes that start with nothing stored. */
  readonly outsiders?: readonly number[]
  readonly baseIndex?: number
  readonly seed?: number
  readonly create?: (options: EngineOptions) => Engine
}
type Limit = 'electionTicks' | 'inFlightMax' | 'messageBytesMax'

export interface Sent extends EngineMessage {
  readonly from: number
}

/** Leases end after 10 ticks, but only `campaign` begins an election. */
export const NO_TIMEOUTS = { min: 10, max: 2 ** 31 }

/** The data of an entry. */
export function payload(text: string, weight = 0): Buffer {
  const data = Buffer.from(`    ${text}`)
  data.writeUInt32BE(weight)
  return data
}

/** Nodes and a network. It fails if a term has two leaders, or if nodes apply different entries. */
export class TestGroup implements Surroundings {
  readonly nodes: readonly TestNode[]
  /** Each entry that some node has applied. */
  readonly committed: EngineEntry[] = []
  readonly inFlight: Sent[] = []
  readonly sent: Sent[] = []
  /** The reasons for which engines have ignored messages. */
  readonly ignored: string[] = []
  isLost: (message: Sent) => boolean = () => false
  readonly #options: GroupOptions
  readonly #first: Stored
  readonly #random: SeededRandom
  readonly #leaders = new Map<number, number>()
  readonly #trace = createHash('sha256')
  #startCount = 0

  constructor(options: GroupOptions = {}) {
    const { voters = [1, 2, 3], outsiders = [], baseIndex: index = 1, seed = 1 } = options
    this.#options = options
    this.#random = new SeededRandom(seed)
    this.#first = {
      ...NOTHING_STORED,
      base: { index, term: 1 },
      term: 1,
      committed: index,
      applied: index,
      voters,
    }
    this.nodes = [
      ...voters.map((id) => new TestNode(id, this.#first, this)),
      ...outsiders.map((id) => new TestNode(id, NOTHING_STORED, this)),
    ]
  }

  /** A group without timeouts, in which node 1 leads in term 2. */
  static led(options: GroupOptions = {}): TestGroup {
    const group = new TestGroup({ electionTicks: NO_TIMEOUTS, ...options })
    group.elect(1)
    return group
  }

  get leaders(): number[] {
    return this.nodes.filter(({ role }) => role === 'leader').map(({ id }) => id)
  }

  /** A hash of all readies so far. */
  get trace(): string {
    return this.#trace.copy().digest('hex')
  }

  node(id: number): TestNode {
    return this.nodes.find((node) => node.id === id) ?? assert.fail(`there is no node ${id}`)
  }

  /** Cuts these nodes off from the others. Without nodes, it heals the network. */
  isolate(...ids: number[]): void {
    this.isLost = ({ from, to }) => ids.includes(from) !== ids.includes(to)
  }

  deliver(message: Sent): void {
    if (this.isLost(message)) this.lose(message)
    else this.node(message.to).engine.step(message.from, message.bytes)
  }

  lose({ kind, from, to }: Sent): void {
    if (kind === 'snapshot') this.node(from).engine.snapshotFailed(to)
  }

  /** Works and delivers until nothing is left to do. */
  settle(): void {
    for (let round = 0; ; round++) {
      assert.ok(round < 10_000, 'the group does not come to rest')
      const hasWorked = this.nodes.map((node) => node.work()).includes(true)
      if (!hasWorked && this.inFlight.length === 0) return
      for (const message of this.inFlight.splice(0)) this.deliver(message)
    }
  }

  tick(count = 1): void {
    this.settle()
    for (let done = 0; done < count; done++) {
      for (const { engine } of this.nodes) engine.tick()
      this.settle()
    }
  }

  elect(id: number): void {
    this.node(id).engine.campaign()
    this.tick()
  }

  propose(id: number, ...texts: string[]): void {
    for (const text of texts) assert.ok(this.node(id).engine.propose(payload(text)))
    this.tick()
  }

  change(id: number, kind: NodeChange['kind'], node: number): void {
    assert.ok(this.node(id).engine.proposeChange({ kind, node }, Buffer.from(`${kind} ${node}`)))
    this.tick()
  }

  createEngine(node: number, stored: Stored): Engine {
    const { create = (options) => new WasmEngine(options) } = this.#options
    const { electionTicks = { min: 10, max: 20 }, inFlightMax = 8, messageBytesMax = 1000 } = this.#options
    const unexpected = (_: object, text: string) => assert.fail(text)
    const debug = (fields: object) => void this.ignored.push(Object.values(fields).join())
    const log = { debug, info: unexpected, warn: unexpected, error: unexpected }
    const random = this.#random.fork(`start ${this.#startCount++}`)
    return create({
      node,
      random,
      log,
      heartbeatTicks: 1,
      electionTicks,
      inFlightMax,
      messageBytesMax,
      stored,
    })
  }

  sawReady(node: number, ready: Ready): void {
    const { entries, messages, persistedMessages, ...state } = ready
    this.#trace.update(JSON.stringify([node, state, messages.length]))
    for (const { data, ...rest } of entries) this.#trace.update(JSON.stringify(rest)).update(data)
    for (const { bytes, ...rest } of [...messages, ...persistedMessages])
      this.#trace.update(JSON.stringify(rest)).update(bytes)
    if (ready.role !== 'leader') return
    assert.equal(this.#leaders.get(ready.term) ?? node, node, `term ${ready.term} has two leaders`)
    this.#leaders.set(ready.term, node)
  }

  sawApplied(entry: EngineEntry): void {
    const place = entry.index - this.#first.base.index - 1
    if (place === this.committed.length) this.committed.push(entry)
    else assert.deepEqual(entry, this.committed[place], 'nodes apply different entries')
  }

  send(from: number, message: EngineMessage): void {
    this.inFlight.push({ ...message, from })
    this.sent.push({ ...message, from })
  }

  membersAt(index: number): Members {
    const voters = new Set(this.#first.voters)
    const learners = new Set<number>()
    for (const { change } of this.committed.slice(0, index - this.#first.base.index)) {
      if (change === undefined) continue
      voters.delete(change.node)
      learners.delete(change.node)
      if (change.kind !== 'remove') (change.kind === 'addVoter' ? voters : learners).add(change.node)
    }
    return { voters: [...voters].sort(), learners: [...learners].sort() }
  }
}
