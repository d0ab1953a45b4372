// Random scenarios whose outcome Raft determines, so that any two engines must agree on it. There are no
// timeouts and no random losses, and the group comes to rest after each step.
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { Random } from '#ternmq/base/host.ts'
import type { Engine, EngineOptions } from '#ternmq/replication/raft/engine/engine.ts'
import { NO_TIMEOUTS, payload, TestGroup } from '#ternmq/replication/raft/engine/test-kit/test-group.ts'
import type { TestNode } from '#ternmq/replication/raft/engine/test-kit/test-node.ts'

type CreateEngine = (options: EngineOptions) => Engine

const STEP_COUNT = 30
/** Enough for a leader to check its quorum twice, and for the leases of its followers to end after it. */
const REST_TICKS = 12
const ELECTION_TICKS = { ...NO_TIMEOUTS, min: 3 }

/** Returns what it has done. */
type Step = (group: TestGroup, node: TestNode, random: Random) => string

const steps: readonly Step[] = [
  propose,
  propose,
  partition,
  heal,
  heal,
  change,
  change,
  change,
  transfer,
  campaign,
  restart,
  compact,
]

/** @returns each step with the state after it */
export function runScenario(seed: number, create: CreateEngine): object[] {
  const group = new TestGroup({ seed, create, outsiders: [4, 5], electionTicks: ELECTION_TICKS })
  const random = new SeededRandom(seed).fork('scenario')
  const states: object[] = []
  while (states.length < STEP_COUNT) {
    const step =
      group.leaders.length === 0 && randomBelow(random, 3) > 0
        ? campaign
        : steps[randomBelow(random, steps.length)]
    const done = step?.(group, group.node(1 + randomBelow(random, 5)), random)
    group.tick(REST_TICKS)
    states.push({ step: `${states.length + 1}: ${done}`, ...stateOf(group) })
  }
  return states
}

function stateOf(group: TestGroup): object {
  const ids = group.nodes.map(({ id }) => id)
  return {
    leaders: group.leaders,
    committed: group.committed.map(({ index, term, data }) => `${index} ${term} ${data.subarray(4)}`),
    // as the engine of the leader has them
    members: leadersOf(group).map(({ engine }) => ids.filter((id) => engine.progressOf(id) !== undefined)),
    nodes: group.nodes.map(({ id, leader, stored: { term, applied, voters, learners } }) =>
      JSON.stringify({ id, leader, term, applied, voters, learners }),
    ),
  }
}

function leadersOf(group: TestGroup): TestNode[] {
  return group.leaders.map((id) => group.node(id))
}

function propose(group: TestGroup, _: TestNode, random: Random): string {
  const texts = Array.from({ length: 1 + randomBelow(random, 4) }, () => `${random.u32()}`)
  const results = group.nodes.map(({ engine }) => texts.map((text) => engine.propose(payload(text))))
  return `propose at each node: ${results.join(' ')}`
}

/** A leader that is cut off takes entries that it cannot commit. */
function partition(group: TestGroup, node: TestNode, random: Random): string {
  const ids = [node.id, 1 + randomBelow(random, 5)]
  group.isolate(...ids)
  return `isolate ${ids}, ${propose(group, node, random)}`
}

function heal(group: TestGroup): string {
  group.isolate()
  return 'heal'
}

function change(group: TestGroup, { id }: TestNode, random: Random): string {
  const [leader] = leadersOf(group)
  if (leader === undefined) return 'nothing'
  const { voters, learners } = leader.stored
  if (voters.length === 1 && voters.includes(id)) return 'nothing'
  const isMember = voters.includes(id) || learners.includes(id)
  const kind = isMember
    ? (['addVoter', 'addVoter', 'addLearner', 'remove'] as const)[randomBelow(random, 4)]
    : undefined
  const proposed = { kind: kind ?? 'addLearner', node: id }
  const text = `${proposed.kind} ${id}`
  const isTaken = leader.engine.proposeChange(proposed, payload(text))
  group.settle()
  // a new node needs a snapshot that lists it
  if (!isMember) leader.compact()
  return `${text}: ${isTaken}`
}

function transfer(group: TestGroup, { id }: TestNode): string {
  for (const { engine } of leadersOf(group)) engine.transfer(id)
  return `transfer to ${id}`
}

function campaign(_: TestGroup, node: TestNode): string {
  node.engine.campaign()
  return `campaign of ${node.id}`
}

function restart(_: TestGroup, node: TestNode): string {
  node.restart()
  return `restart ${node.id}`
}

function compact(group: TestGroup): string {
  for (const node of group.nodes) node.compact()
  return 'compact'
}
