import type { Scope } from '../../../../base/scope.ts'
import type { LeaderParts } from '../kafka-parts.ts'
import { groupSlotState } from './group-slot-state.ts'
import { SlotSource } from './slot-source.ts'
import { SlotStore } from './slot-store.ts'
import { SlotTarget } from './slot-target.ts'

/** Keeps the coordinator slots balanced across the broker groups (src/modules/kafka/gateway/slots/README.md). */
export function moveSlots(parts: LeaderParts, scope: Scope): void {
  const store = new SlotStore(parts, scope)
  parts.state.slots.addSlotState(groupSlotState(parts, scope))
  new SlotSource(parts, scope, store).start()
  new SlotTarget(parts, scope, store).start()
}
