import { ClientError } from '../../client/client-error.ts'
import { MACHINES } from '../../protocol/catalogue/machines.ts'
import { CatalogueReader, catalogueStatus } from '../catalogue/catalogue-reader.ts'
import { awaitChange } from '../cluster/awaited-change.ts'
import { isMaster } from '../cluster/cluster.ts'
import { OPERATION_OPTIONS, planOutput, startOperation } from '../operations/operation-start.ts'
import { flagOf, inputOf, optionalInteger, partsOf, text } from '../option.ts'
import { type Output, type Verb, type VerbContext, verb } from '../verb.ts'
import { upgradeVerbs } from './upgrade-verb.ts'

const NO_WAY_BACK = 'earlier releases cannot open a store that is in a catalogue'

export const addGroup: Verb = verb('cluster', 'add-group', {
  about:
    'start another broker group on the machines with the least load; a lone broker becomes the first shard',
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
    const brokers = await context.cluster.brokers()
    const registered = [...new Set(brokers.map(({ brokerName }) => brokerName))]
    const [only] = brokers
    const isLone = only && brokers.length === 1 && isMaster(only)
    if (isLone && (await catalogueStatus(context.cluster, only.address))?.isJoined === false) {
      await checkFounding(context, only.brokerName)
      if (input.dryRun) return foundingPlan(only.brokerName, input.name)
      await found(context, only.brokerName)
    }
    return startOperation(context, 'add-group', { ...input, machines: partsOf(machines), registered })
  },
})

/** An upgrade that applies stored retention settings can delete messages, so it needs its own confirmation. */
async function checkFounding(context: VerbContext, keeper: string): Promise<void> {
  const plan = await upgrade(context, { keeper, dryRun: 'true' })
  if (plan.failure !== undefined || (plan.kind === 'table' && plan.rows.some((row) => 'adoptions' in row)))
    throw new ClientError(
      'refused',
      `${keeper} is in no catalogue. First run: ternmq cluster upgrade --keeper ${keeper}`,
    )
}

function foundingPlan(keeper: string, name = 'the new group'): Output {
  const steps = [
    `${keeper}: raise the feature level, and found the catalogue`,
    `${name}: start on the machine of ${keeper}`,
  ]
  return planOutput({ title: `make ${keeper} the first shard`, steps, notes: [NO_WAY_BACK] })
}

async function found(context: VerbContext, keeper: string): Promise<void> {
  const { failure } = await upgrade(context, { keeper })
  if (failure !== undefined) throw new ClientError('refused', failure)
  context.warn(`${keeper} has founded the catalogue: ${NO_WAY_BACK}`)
  const hasMachine = async (): Promise<boolean> => {
    const reader = await CatalogueReader.find(context.cluster)
    return reader?.isKeeper === true && (await reader.all(MACHINES)).size > 0
  }
  await awaitChange(context, hasMachine, 'Only ternmq start runs further brokers, and none has registered')
}

function upgrade(context: VerbContext, given: Readonly<Record<string, string>>): Promise<Output> {
  const { options, run } = upgradeVerbs[0] as Verb
  return run(context, inputOf(options, given, flagOf))
}
