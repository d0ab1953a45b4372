import { setTimeout as pause } from 'node:timers/promises'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { type Move, recordedMoves } from '#ternmq/cluster/operations/moves/move-plan.ts'
import { rosterMemberOf } from '#ternmq/protocol/catalogue/group-report.ts'
import { MACHINES } from '#ternmq/protocol/catalogue/machines.ts'
import { hasEnded, OPERATIONS } from '#ternmq/protocol/catalogue/operations.ts'
import type { TestEnd } from '../../../harness/test-end.ts'
import { Loops } from '../loops.ts'
import { PATIENCE_MS } from '../patience.ts'
import type { Plan } from '../scenario.ts'
import { GROUP_NAMES, type Machines } from './machines.ts'

/** The new member starts, copies and votes, and the old one is removed. `balance` has only the last step. */
const STEPS = ['start', 'copy', 'vote', 'removal', 'hand-over'] as const
type Step = (typeof STEPS)[number]

/** The lengths have no common factor, so each step goes through all pairs. */
const KINDS = ['kill', 'pause', 'partition'] as const
const VICTIMS = ["keeper's leader", 'new member', "group's leader", 'old member'] as const

const POLL_MS = 100

/** Duration of a pause or a partition, in election timeouts. */
const TIMEOUTS = 3

/** Watches moves, and causes a fault at each of their steps. It does not wait for the end of the previous fault. */
export class MoveFaults {
  readonly #cleanup: TestEnd
  readonly #machines: Machines
  readonly #plan: Plan
  readonly #firstTurns: readonly number[]
  readonly #caused: { step: Step; kind: string; victim: string }[] = []
  /** By group and member name. A removed member is no longer in the catalogue. */
  readonly #addresses = new Map<string, string>()
  readonly #endings: Promise<void>[] = []
  #lastCut = 0

  constructor(cleanup: TestEnd, machines: Machines, plan: Plan) {
    const random = new SeededRandom(plan.seed)
    this.#cleanup = cleanup
    this.#machines = machines
    this.#plan = plan
    this.#firstTurns = STEPS.map(() => randomBelow(random, KINDS.length * VICTIMS.length))
  }

  get summary(): string {
    const words = this.#caused.flatMap((fault) => Object.values(fault))
    const counted = (name: string): string => `${name} ${words.filter((word) => word === name).length}`
    const lists = [STEPS, KINDS, VICTIMS].map((names) => names.map(counted).join(', '))
    return `${this.#caused.length} faults (${lists.join('; ')})`
  }

  /** Starts an operation, and returns when it and all faults have ended. */
  async during(command: string): Promise<void> {
    const machines = this.#machines
    const struck = new Set<string>()
    await machines.insist(command)
    let dueMs = performance.now() + PATIENCE_MS
    const watch = async (group: string): Promise<void> => {
      for (const move of recordedMoves(machines.catalogue, group)) {
        const step = await this.#stepOf(move)
        if (!step || struck.has(group + step) || !(await this.#strike(move, step))) continue
        struck.add(group + step)
        dueMs = performance.now() + PATIENCE_MS
      }
    }
    // a group continues its move without the keeper
    const loops = new Loops(this.#cleanup)
    for (const group of GROUP_NAMES) loops.add(POLL_MS, () => watch(group))
    while (!(await this.#isIdle())) {
      if (performance.now() > dueMs)
        throw new Error(`${command} is stuck: ${await machines.insist('cluster operations')}`)
      await pause(2 * POLL_MS)
    }
    await loops.stop()
    await Promise.all(this.#endings.splice(0))
    await machines.untilWhole()
  }

  async #isIdle(): Promise<boolean> {
    if (!(await this.#machines.refresh())) return false
    for (const [machine, { members }] of this.#machines.catalogue.all(MACHINES))
      for (const { group, name, slot } of members)
        this.#addresses.set(`${group} ${name}`, this.#machines.find(machine).addressOf(slot))
    return [...this.#machines.catalogue.all(OPERATIONS)].every(([, operation]) => hasEnded(operation))
  }

  async #stepOf({ from, group, kind, phase, to }: Move): Promise<Step | undefined> {
    if (phase === 'stopping') return 'removal'
    if (phase !== 'running') return undefined
    if (kind === 'leader') return 'hand-over'
    const report = await this.#machines.reportOf(group)
    if (!report) return undefined
    if (!rosterMemberOf(report, from.name)) return 'removal'
    const next = rosterMemberOf(report, to.name)
    if (!next) return 'start'
    return next.isVoting ? 'vote' : 'copy'
  }

  /** @returns false if the victim does not run now */
  async #strike(move: Move, step: Step): Promise<boolean> {
    const turn =
      (this.#firstTurns[STEPS.indexOf(step)] ?? 0) + this.#caused.filter((each) => each.step === step).length
    const [kind = 'kill', due = 'new member'] = [KINDS[turn % KINDS.length], VICTIMS[turn % VICTIMS.length]]
    const victim = due === 'old member' && move.kind === 'deadMember' ? 'new member' : due
    const address = await this.#addressOf(victim, move)
    if (!address) return false
    if (kind === 'partition') this.#partition(address)
    else {
      const pid = await this.#machines.find(address).pidAt(address)
      if (!pid || !signal(pid, kind === 'kill' ? 'SIGKILL' : 'SIGSTOP')) return false
      if (kind === 'pause') this.#later(() => signal(pid, 'SIGCONT'))
    }
    this.#caused.push({ step, kind, victim })
    const { from, group, to } = move
    this.#plan.print(
      `  ${new Date().toISOString()} ${group} ${from.name} to ${to.name}, ${step}: ${kind} of the ${victim} ${address}`,
    )
    return true
  }

  async #addressOf(victim: (typeof VICTIMS)[number], { from, group, to }: Move): Promise<string | undefined> {
    if (victim === "keeper's leader") return this.#machines.leaderOf(GROUP_NAMES[0])
    if (victim === "group's leader") return this.#machines.leaderOf(group)
    return this.#addresses.get(`${group} ${victim === 'new member' ? to.name : from.name}`)
  }

  /** Cuts the member's machine off from the others. Clients still reach it. */
  #partition(address: string): void {
    const { network } = this.#plan
    const { machine } = this.#machines.find(address)
    const cut = ++this.#lastCut
    network.repair()
    network.cut(
      [machine],
      this.#machines.all.map((each) => each.machine).filter((each) => each !== machine),
    )
    this.#later(() => cut === this.#lastCut && network.repair())
  }

  #later(end: () => void): void {
    this.#endings.push(pause(TIMEOUTS * this.#plan.electionMs).then(end))
  }
}

/** @returns false if the process has ended */
function signal(pid: number, name: NodeJS.Signals): boolean {
  try {
    return process.kill(pid, name)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false
    throw error
  }
}
