import { deletion } from '../deletion.ts'
import { OPERATION_OPTIONS, startOperation } from '../operations/operation-start.ts'
import { flag, integer, optionalInteger, partsOf, required, text } from '../option.ts'
import { type Verb, verb } from '../verb.ts'

const machine = required('machine', 'its machineName')

const moveOptions = {
  parallel: integer(2, { min: 1, max: 100 }, 'moves that run at the same time'),
  rate: optionalInteger(
    { min: 1024, max: 2 ** 40, unit: 'bytes' },
    'what each move may copy per second (default: raftCopyBytesPerSecond of its target)',
  ),
  ...OPERATION_OPTIONS,
}

const addGroup = verb('cluster', 'add-group', {
  about: 'start another broker group on the machines with the least load',
  options: {
    name: text('name', 'its brokerName (default: that of the keeper, with the next number)'),
    replicas: optionalInteger(
      { min: 1, max: 9 },
      '1 for a single broker, more for a Raft group (default: 3 if the keeper is a Raft group, else 1)',
    ),
    machines: text('list', 'the machine of each member, joined by commas (default: chosen by zone and load)'),
    ...OPERATION_OPTIONS,
  },
  positional: ['name'],
  async run(context, { machines = '', ...input }) {
    const registered = [...new Set((await context.cluster.brokers()).map(({ brokerName }) => brokerName))]
    return startOperation(context, 'add-group', { ...input, machines: partsOf(machines), registered })
  },
})

const drainMachine = verb('cluster', 'drain-machine', {
  about: 'move all Raft members of a running or dead machine to other machines',
  options: { machine, ...moveOptions },
  positional: ['machine'],
  run: (context, input) => startOperation(context, 'drain-machine', input),
})

const activateMachine = verb('cluster', 'activate-machine', {
  about: 'let a drained machine take brokers again',
  options: { machine, dryRun: OPERATION_OPTIONS.dryRun },
  positional: ['machine'],
  run: (context, input) => startOperation(context, 'activate-machine', { ...input, wait: true }),
})

const forgetMachine = deletion('cluster', 'forget-machine', {
  about: 'delete a drained and stopped machine from the catalogue',
  options: { machine, dryRun: OPERATION_OPTIONS.dryRun },
  positional: ['machine'],
  destroys: ({ dryRun, machine }) => (dryRun ? undefined : machine),
  isLossless: true,
  effect: ({ machine }) => `This deletes the machine ${machine} from the catalogue. Its files stay.`,
  isMissing: ({ message }) => message.includes('the cluster has no machine'),
  run: (context, input) => startOperation(context, 'forget-machine', { ...input, wait: true }),
})

const balance = verb('cluster', 'balance', {
  about: 'spread the leaders of the Raft groups evenly over the machines',
  options: { members: flag('first move members, so that all machines have about as many'), ...moveOptions },
  run: (context, input) => startOperation(context, 'balance', input),
})

export const scalingVerbs: readonly Verb[] = [addGroup, drainMachine, activateMachine, forgetMachine, balance]
