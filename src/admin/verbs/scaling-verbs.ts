import { messageOf } from '../../base/errors.ts'
import { MACHINE_RUNNING_TEXT } from '../../protocol/catalogue/machines.ts'
import { deletion } from '../deletion.ts'
import { flag, integer, optionalInteger, required } from '../option.ts'
import { OPERATION_OPTIONS, startOperation } from '../topology/operations/operation-start.ts'
import { pause, type Verb, verb } from '../verb.ts'
import { addGroup } from './add-group-verb.ts'
import { drainVerbs } from './drain-verbs.ts'

/** How long `forget-machine` retries, because the catalogue keeper notices a stopped machine only after a timeout. */
const STOP_DETECTION_MS = 8000
const RETRY_MS = 250

const machineOption = required('machine', 'its machineName')

const moveOptions = {
  parallel: integer(2, { min: 1, max: 100 }, 'moves that run at the same time'),
  rate: optionalInteger(
    { min: 1024, max: 2 ** 40, unit: 'bytes' },
    'what each move may copy per second (default: raftCopyBytesPerSecond of its target)',
  ),
  ...OPERATION_OPTIONS,
}

const drainMachine = verb('cluster', 'drain-machine', {
  about: 'move all Raft members of a running or dead machine to other machines',
  options: { machine: machineOption, ...moveOptions },
  positional: ['machine'],
  api: { changes: true, record: 'OperationPlan', without: ['wait'] },
  mcp: { about: 'Begins to move all Raft members off a running or dead machine.' },
  run: (context, input) => startOperation(context, 'drain-machine', input),
})

const activateMachine = verb('cluster', 'activate-machine', {
  about: 'let a drained machine take brokers again',
  options: { machine: machineOption, dryRun: OPERATION_OPTIONS.dryRun },
  positional: ['machine'],
  api: { changes: true, record: 'OperationPlan' },
  mcp: { about: 'Lets a drained machine take brokers again.' },
  run: (context, input) => startOperation(context, 'activate-machine', { ...input, wait: true }),
})

const forgetMachine = deletion('cluster', 'forget-machine', {
  about: 'delete a drained and stopped machine from the catalogue',
  options: { machine: machineOption, dryRun: OPERATION_OPTIONS.dryRun },
  positional: ['machine'],
  destroys: ({ dryRun, machine }) => (dryRun ? undefined : machine),
  isLossless: true,
  effect: ({ machine }) => `This deletes the machine ${machine} from the catalogue. Its files stay.`,
  isMissing: ({ message }) => message.includes('the cluster has no machine'),
  api: { changes: true, record: 'OperationPlan' },
  mcp: { about: 'Deletes a drained and stopped machine from the catalogue.' },
  async run(context, input) {
    const untilMs = context.clock.monoMs() + STOP_DETECTION_MS
    for (;;) {
      try {
        return await startOperation(context, 'forget-machine', { ...input, wait: true })
      } catch (error) {
        if (!messageOf(error).includes(MACHINE_RUNNING_TEXT) || context.clock.monoMs() > untilMs) throw error
      }
      await pause(context, RETRY_MS)
      context.signal.throwIfAborted()
    }
  },
})

const balanceVerb = verb('cluster', 'balance', {
  about: 'spread the leaders of the Raft groups evenly over the machines',
  options: { members: flag('first move members, so that all machines have about as many'), ...moveOptions },
  api: { changes: true, record: 'OperationPlan', without: ['wait'] },
  mcp: { about: 'Begins to spread Raft leaders, or also members, evenly over the machines.' },
  run: (context, input) => startOperation(context, 'balance', input),
})

export const scalingVerbs: readonly Verb[] = [
  addGroup,
  ...drainVerbs,
  drainMachine,
  activateMachine,
  forgetMachine,
  balanceVerb,
]
