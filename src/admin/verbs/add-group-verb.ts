import { optionalInteger, splitCommaList, text } from '../option.ts'
import { catalogueStatus } from '../topology/catalogue/catalogue-reader.ts'
import { OPERATION_OPTIONS, planOutput, startOperation } from '../topology/operations/operation-start.ts'
import { type Verb, verb } from '../verb.ts'

export const addGroup: Verb = verb('cluster', 'add-group', {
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
  api: { changes: true, record: 'OperationPlan', without: ['wait'] },
  mcp: { about: 'Starts another broker group.' },
  async run(context, { machines = '', ...input }) {
    const brokers = await context.cluster.brokers()
    const registered = [...new Set(brokers.map(({ brokerName }) => brokerName))]
    const lone = input.dryRun && brokers.length === 1 && brokers[0]
    if (lone && (await catalogueStatus(context.cluster, lone.address))?.isJoined === false)
      return planOutput({
        title: `make ${lone.brokerName} the first shard`,
        steps: [`${input.name ?? 'the new group'}: start on the machine of ${lone.brokerName}`],
        notes: [`this needs a catalogue. First run: ternmq cluster upgrade --keeper ${lone.brokerName}`],
      })
    return startOperation(context, 'add-group', { ...input, machines: splitCommaList(machines), registered })
  },
})
