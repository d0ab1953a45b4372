import { MqError } from '../../base/errors.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { MACHINE_RUNNING_TEXT, MACHINES } from '../../protocol/catalogue/machines.ts'
import { machineLock } from '../../protocol/catalogue/operations.ts'
import { WATCHERS } from '../../protocol/catalogue/watchers.ts'
import { editMachine } from './assignments.ts'
import { type ClusterView, groupsOn, unknownMachine } from './cluster-view.ts'
import type { OperationType } from './operation-type.ts'

/** The methods for operations that are complete as soon as they start. */
const INSTANT_OPERATION: Pick<OperationType, 'readPlan' | 'step'> = {
  readPlan: () => ({}),
  step: () => ({ progress: { doneCount: 1, totalCount: 1, waitsFor: [] }, end: 'done' }),
}

/** Lets a drained machine take brokers again. */
export function activateMachine(view: ClusterView): OperationType {
  return {
    name: 'activate-machine',
    ...INSTANT_OPERATION,
    propose(options) {
      const name = options.text('machine')
      const machine = view.catalogue.get(MACHINES, name)
      if (!machine) throw unknownMachine(view, name)
      return {
        title: `activate machine ${name}`,
        plan: {},
        steps: machine.state === 'active' ? [] : [`${name}: take new brokers again`],
        notes: ['to move members there, run: ternmq cluster balance --members'],
        changes: [machineLock(name)],
        edit: (draft) => editMachine(draft, name, () => ({ state: 'active' })),
      }
    },
  }
}

/** Deletes the entry of a machine that is empty and has stopped. */
export function forgetMachine(view: ClusterView): OperationType {
  return {
    name: 'forget-machine',
    ...INSTANT_OPERATION,
    async propose(options) {
      const name = options.text('machine')
      const live = await view.live()
      const groups = groupsOn(view, name).flatMap((group) =>
        view.catalogue.get(GROUPS, group.name) ? group.name : [],
      )
      if (groups.length > 0)
        throw new MqError(
          'refused',
          `machine ${name} has brokers of ${groups.join(', ')}. First run: ternmq cluster drain-machine ${name}`,
        )
      const machine = view.catalogue.get(MACHINES, name)
      if (!machine) throw unknownMachine(view, name)
      if (live.machines.has(name))
        throw new MqError('refused', `machine ${name} ${MACHINE_RUNNING_TEXT}. Stop it first`)
      return {
        title: `forget machine ${name}`,
        plan: {},
        steps: [`${name}: delete it from the catalogue`],
        changes: [machineLock(name)],
        edit(draft) {
          draft.delete(MACHINES, name)
          // Remove the machine's NameServer from the catalogue's watchers, or user changes would wait for it and fail.
          for (const [watcher, { address }] of view.catalogue.all(WATCHERS))
            if (address === machine.namesrvAddr) draft.delete(WATCHERS, watcher)
        },
      }
    },
  }
}
