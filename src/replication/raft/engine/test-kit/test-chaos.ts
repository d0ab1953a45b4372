import assert from 'node:assert/strict'
import { randomBelow } from '../../../../base/host/simulated/random-range.ts'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import type { Random } from '../../../../base/host.ts'
import { payload, TestGroup } from './test-group.ts'
import type { TestNode } from './test-node.ts'

const NODE_COUNT = 5
const MESSAGE_BYTES_MAX = 1000

type Action = (group: TestGroup, node: TestNode, random: Random) => void

const anyNode = (random: Random): number => 1 + randomBelow(random, NODE_COUNT)

/** Each action with its frequency. */
const actions: readonly (readonly [number, Action])[] = [
  [300, (_, node) => node.work()],
  [100, (group) => group.inFlight.splice(0, 4).map((message) => group.deliver(message))],
  [20, (group, _, random) => takeAny(group, random).map((message) => group.deliver(message))],
  [10, (group, _, random) => takeAny(group, random).map((message) => group.lose(message))],
  [
    10,
    (group, _, random) => group.inFlight.push(...group.sent.slice(-1 - randomBelow(random, 200)).slice(0, 1)),
  ],
  [150, (_, node) => node.engine.tick()],
  [10, (group) => group.tick()],
  [100, (_, node, random) => node.engine.propose(payload(`${random.u32()}`, randomBelow(random, 600)))],
  [20, proposeChange],
  [10, (_, node) => node.compact()],
  [3, (_, node) => node.engine.campaign()],
  [3, (_, node, random) => node.engine.transfer(anyNode(random))],
  [5, (_, node, random) => node.engine.unreachable(anyNode(random))],
  [5, (_, node, random) => node.engine.snapshotFailed(anyNode(random))],
  [3, (_, node, random) => node.engine.resetProgress(anyNode(random))],
  [2, (_, node) => node.restart()],
  [
    2,
    (group, _, random) =>
      group.isolate(...(randomBelow(random, 2) ? [] : [anyNode(random), anyNode(random)])),
  ],
  [10, (_, node, random) => Object.assign(node, { isDiskStalled: randomBelow(random, 5) === 0 })],
  [10, (_, node, random) => Object.assign(node, { isApplyStalled: randomBelow(random, 5) === 0 })],
]
const lottery = actions.flatMap(([frequency, action]) => Array.from({ length: frequency }, () => action))

/**
 * Runs five nodes with lost, late and repeated messages, slow disks, restarts and changes of nodes. Then
 * the faults end, and all members must apply a new entry.
 */
export function runChaos(seed: number): TestGroup {
  const limits = { inFlightMax: 4, messageBytesMax: MESSAGE_BYTES_MAX }
  const group = new TestGroup({ ...limits, seed, outsiders: [4, 5] })
  const random = new SeededRandom(seed).fork('chaos')
  for (let step = 0; step < 10_000; step++)
    lottery[randomBelow(random, lottery.length)]?.(group, group.node(anyNode(random)), random)
  recover(group)
  return group
}

function takeAny(group: TestGroup, random: Random): TestGroup['inFlight'] {
  return group.inFlight.splice(randomBelow(random, group.inFlight.length + 1), 1)
}

function proposeChange(_: TestGroup, node: TestNode, random: Random): void {
  const kind = (['addLearner', 'addVoter', 'addVoter', 'remove'] as const)[randomBelow(random, 4)] ?? 'remove'
  node.engine.proposeChange({ kind, node: anyNode(random) }, payload(kind))
}

function recover(group: TestGroup): void {
  group.isolate()
  for (const node of group.nodes) Object.assign(node, { isDiskStalled: false, isApplyStalled: false })
  for (let round = 0; round < 10; round++) {
    group.tick(20)
    for (const node of group.nodes) {
      node.compact()
      for (const { id } of group.nodes) node.engine.snapshotFailed(id)
    }
    if (round >= 2 && group.leaders.length === 1) break
  }
  group.propose(group.leaders[0] ?? assert.fail('there is no leader after the faults'), 'last')
  group.tick(5)
  const last = group.committed.at(-1) ?? assert.fail('nothing is committed')
  assert.deepEqual(last.data, payload('last'))
  const { voters, learners } = group.membersAt(last.index)
  for (const id of [...voters, ...learners]) assert.equal(group.node(id).stored.applied, last.index)
}
