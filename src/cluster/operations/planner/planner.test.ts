import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import { balancedLeaders } from './leader-planner.ts'
import {
  MemberPlanner,
  type PlacedGroup,
  type PlacedMember,
  type PlannedMove,
  type TargetMachine,
} from './member-planner.ts'

const MACHINES: TargetMachine[] = Array.from({ length: 100 }, (_, index) => ({
  name: `m${index}`,
  zone: `z${index % 4}`,
}))

function groupsOf(place: () => TargetMachine[]): PlacedGroup[] {
  return Array.from({ length: 400 }, (_, index) => ({
    name: `g${index}`,
    isMovable: true,
    members: place().map(({ name, zone }, number) => ({ name: `n${number}`, machine: name, zone })),
  }))
}

/** Ten machines stay empty, and members may share a zone or a machine. */
function scattered(seed: number): PlacedGroup[] {
  const random = new SeededRandom(seed)
  return groupsOf(() => [0, 1, 2].map(() => MACHINES[10 + (random.u32() % 90)] as TargetMachine))
}

function after(groups: readonly PlacedGroup[], moves: readonly PlannedMove[]): PlacedGroup[] {
  const moved = new Map(
    moves.map(({ member, target }) => [member, { machine: target.name, zone: target.zone }]),
  )
  assert.equal(moved.size, moves.length)
  return groups.map((group) => ({
    ...group,
    members: group.members.map((seat) => ({ ...seat, ...moved.get(seat) })),
  }))
}

/** The difference between the fullest and the emptiest machine. */
function spreadOf(seats: readonly Pick<PlacedMember, 'machine'>[]): number {
  const loads = MACHINES.map(({ name }) => seats.filter(({ machine }) => machine === name).length)
  return Math.max(...loads) - Math.min(...loads)
}

function assertEven(groups: readonly PlacedGroup[], spreadMax: number, seed = 0): void {
  for (const { members } of groups)
    assert.equal(new Set(members.map(({ zone }) => zone)).size, 3, `seed ${seed}`)
  const spread = spreadOf(groups.flatMap(({ members }) => members))
  assert.ok(spread <= spreadMax, `seed ${seed}: ${spread}`)
}

describe('MemberPlanner', () => {
  it('places 400 groups evenly on 100 machines, each in three zones', () => {
    const planner = new MemberPlanner(MACHINES, [])
    assertEven(
      groupsOf(() => planner.place(3)),
      0,
    )
  })

  it('drains a machine into zones that the groups do not use', () => {
    for (let seed = 10; seed < 30; seed++) {
      const [groups, machine] = [scattered(seed), `m${seed}`]
      const { moves } = new MemberPlanner(
        MACHINES.filter(({ name }) => name !== machine),
        groups,
      ).drain(machine)
      const result = after(groups, moves)
      assert.ok(result.every(({ members }) => members.every((seat) => seat.machine !== machine)))
      for (const { group, target } of moves) {
        const inZone = result
          .find(({ name }) => name === group)
          ?.members.filter(({ zone }) => zone === target.zone)
        assert.equal(inZone?.length, 1, `seed ${seed}`)
      }
    }
  })

  it('balances any layout, and then has nothing to do', () => {
    for (let seed = 1; seed <= 5; seed++) {
      const groups = scattered(seed)
      const result = after(groups, new MemberPlanner(MACHINES, groups).balance())
      assertEven(result, 1, seed)
      assert.deepEqual(new MemberPlanner(MACHINES, result).balance(), [], `seed ${seed}`)
    }
  })
})

describe('balancedLeaders', () => {
  it('gives each of 100 machines four of 400 leaders, and moves none that must stay', () => {
    for (let seed = 1; seed <= 3; seed++) {
      const placed = scattered(seed)
      const groups = after(placed, new MemberPlanner(MACHINES, placed).balance()).map(
        ({ members, name }, index) => ({
          name,
          leader: members[0] as PlacedMember,
          candidates: index < 10 ? [] : members,
        }),
      )
      const leaders = balancedLeaders(groups)
      const result = groups.map((group) => ({ ...group, leader: leaders.get(group.name) ?? group.leader }))
      assert.equal(spreadOf(result.map(({ leader }) => leader)), 0, `seed ${seed}`)
      assert.deepEqual(result.slice(0, 10), groups.slice(0, 10))
      assert.equal(balancedLeaders(result).size, 0)
    }
  })
})
