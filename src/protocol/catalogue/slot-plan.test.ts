import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { JsonFields } from '../json/json-fields.ts'
import type { EntryKind } from './entry.ts'
import { SlotPlan, withOwner } from './slot-plan.ts'
import { FIRST_SLOT_MAP, SLOT_COUNT, type SlotMap, slotOf } from './slots.ts'

/** Each group has its number as its name. */
function planOf(map: SlotMap, count: number, withoutTopics: readonly number[] = []): SlotPlan {
  const get = <Value>(kind: EntryKind<Value>, key: string): Value => {
    const number = Number(key)
    const group = {
      number,
      state: 'active',
      isRaft: false,
      takesTopics: !withoutTopics.includes(number),
      members: [],
    }
    return kind.read(new JsonFields(JSON.parse(JSON.stringify(key === '' ? map : group)), kind.name))
  }
  return new SlotPlan(
    { get },
    Array.from({ length: count }, (_, number) => String(number)),
  )
}

describe('the plan of the coordinator slots', () => {
  it('has a fixed hash, which spreads similar ids', () => {
    assert.deepEqual(['', 'billing', 'app-0_1', '订单'].map(slotOf), [698, 582, 464, 370])
    const low = Array.from({ length: 2000 }, (_, at) => slotOf(`app-${at}`)).filter(
      (slot) => slot < SLOT_COUNT / 2,
    )
    assert.ok(Math.abs(low.length - 1000) < 60, `${low.length}`)
  })

  it('reaches equal shares by moves to the new group alone', () => {
    let map = FIRST_SLOT_MAP
    for (let group = 1; group < 8; group++) {
      for (let left = group; left > 0; left--)
        map = withOwner(map, planOf(map, group + 1).movesFor(group)[0]?.slots ?? [], group)
      const plan = planOf(map, group + 1)
      for (const each of plan.eligibleGroups) {
        assert.ok(Math.abs(plan.ownedBy(each).length - SLOT_COUNT / (group + 1)) < 1)
        assert.deepEqual(plan.movesFor(each), [])
      }
    }
  })

  it('gives none to a group that takes no topics, unless all are like that', () => {
    assert.deepEqual(planOf(FIRST_SLOT_MAP, 3, [0]).eligibleGroups, [1, 2])
    assert.deepEqual(planOf(FIRST_SLOT_MAP, 2, [0, 1]).eligibleGroups, [0, 1])
  })

  it('refuses runs that do not cover all slots', () => {
    assert.throws(() => planOf({ ...FIRST_SLOT_MAP, runs: [] }, 1), /must cover 1024 slots/)
  })
})
