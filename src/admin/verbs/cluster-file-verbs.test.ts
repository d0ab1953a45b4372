import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { Fields } from '../cluster/cluster.ts'
import type { VerbContext } from '../verb.ts'
import { clusterFileVerbs } from './cluster-file-verbs.ts'
import { ClusterPlan } from './cluster-plan.ts'

it('each preview of --prune counts the pending messages of what it deletes, on all brokers', async (t) => {
  const changes = [
    { change: 'delete', what: 'topic', name: 'orders' },
    { change: 'delete', what: 'topic', name: 'idle' },
    { change: 'delete', what: 'group', name: 'billing' },
    { change: 'change', what: 'group', name: 'kept' },
  ]
  const plans = ['a', 'b'].map((brokerName) => ({ broker: { brokerName, address: brokerName }, changes }))
  t.mock.method(ClusterPlan, 'of', async () =>
    Object.create({ plans, moduleChanges: [], checkCompared: () => undefined }),
  )
  const broker = async (_address: string, _code: number, { group, topic }: Fields) => {
    const counts = { delayed: Number(topic === 'orders'), half: 0, held: 0, retries: group ? 2 : 0 }
    return { body: Buffer.from(JSON.stringify({ ...counts, isPartial: false })) }
  }
  const context: VerbContext = Object.create({ cluster: { broker }, dialects: { all: [] } })
  const [diff, apply] = ['diff', 'apply'].map((name) => clusterFileVerbs.find((each) => each.name === name))
  const input = { file: 'f.yaml', prune: true }
  for (const preview of [
    await diff?.run(context, input),
    await apply?.run(context, { ...input, dryRun: true }),
    await apply?.question?.(context, input),
  ])
    assert.match(
      JSON.stringify(preview),
      /Pending: 2 delayed messages of topic orders; 4 retries of group billing\./,
    )
})
