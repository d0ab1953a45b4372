import { addGroup } from './add-group.ts'
import type { ClusterView } from './cluster-view.ts'
import { activateMachine, forgetMachine } from './machine-states.ts'
import { balance } from './moves/balance.ts'
import { drainMachine } from './moves/drain-machine.ts'
import type { OperationType } from './operation-type.ts'

/** The operations that decide which machine runs which broker. */
export function machineOperations(view: ClusterView): OperationType[] {
  return [addGroup, drainMachine, activateMachine, forgetMachine, balance].map((typeOf) => typeOf(view))
}
