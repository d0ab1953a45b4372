import { deletion } from '../deletion.ts'
import { flag, optionalInteger, required } from '../option.ts'
import { OPERATION_OPTIONS, startOperation } from '../topology/operations/operation-start.ts'
import { type Verb, verb } from '../verb.ts'

const groupNameOption = required('name', 'its brokerName')

const drainGroupVerb = verb('cluster', 'drain-group', {
  about: 'move the sends of a broker group to the others, and wait until its messages are consumed',
  options: {
    name: groupNameOption,
    allowReorder: flag('accept that new messages of ordered topics can overtake older ones'),
    grace: optionalInteger(
      { min: 0, max: 86_400_000, unit: 'ms' },
      'time in which clients renew their routes (default: 60s)',
    ),
    undo: flag('let a drained group take topics and sends again'),
    ...OPERATION_OPTIONS,
  },
  positional: ['name'],
  api: { changes: true, record: 'OperationPlan', without: ['wait'] },
  mcp: { about: 'Begins to move the sends of a broker group to the others.' },
  run: (context, input) => startOperation(context, 'drain-group', input),
})

const removeGroupVerb = deletion('cluster', 'remove-group', {
  about: 'take a broker group out of the cluster, and stop it',
  options: {
    name: groupNameOption,
    acceptLoss: flag('also remove a group that is dead or not drained'),
    ...OPERATION_OPTIONS,
  },
  positional: ['name'],
  destroys: ({ dryRun, name }) => (dryRun ? undefined : name),
  effect: ({ name }) =>
    `This removes the broker group ${name} for good. Its files stay, but no client can read them.`,
  isMissing: ({ message }) => message.includes('the catalogue has no broker group'),
  run: (context, input) =>
    startOperation(context, 'remove-group', { ...input, acceptLoss: input.acceptLoss || input.dryRun }),
})

export const drainVerbs: readonly Verb[] = [drainGroupVerb, removeGroupVerb]
