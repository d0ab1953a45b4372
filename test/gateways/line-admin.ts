import type { Cluster } from '#ternmq/admin/cluster/cluster.ts'
import type { BrokerAddress } from '#ternmq/admin/cluster/servers.ts'
import { masterReportOf } from '#ternmq/admin/reports/master-report.ts'
import type { ModuleTools, Verb } from '#ternmq/admin/verb.ts'
import { table, verb } from '#ternmq/admin/verb.ts'
import { adminCalls } from '#ternmq/auth/requests/admin-call.ts'
import { asQuery } from '#ternmq/auth/requests/declaration.ts'
import { onCluster } from '#ternmq/auth/requests/rights.ts'
import { gauge, singleSample } from '#ternmq/base/metric.ts'
import type { Broker, FeatureFactory } from '#ternmq/broker/broker.ts'
import type { DrainFeature } from '#ternmq/cluster/drain/drain-feature.ts'
import { countSentence } from '#ternmq/cluster/drain/sentences.ts'
import { jsonHandlers } from '#ternmq/modules/contract/admin-handlers.ts'
import type { AdminRequests } from '#ternmq/modules/contract/management.ts'
import type { MetricsFeature } from '#ternmq/monitoring/metrics-feature.ts'
import { bindingState } from './binding-state.ts'

type Binding = { topic: string; group: string }

const calls = adminCalls({ LINE_LIST_BINDINGS: [32_001, asQuery(onCluster('Get'))] })

function bindingsOf(broker: Broker): Binding[] {
  return [...broker.feature(bindingState).bindings.all.values()]
}

/** The broker's side of the command. */
export const lineRequests: AdminRequests = {
  calls: Object.values(calls),
  handlers: ({ broker }) => jsonHandlers(broker, calls, () => bindingsOf(broker)),
}

/** A metric, and what keeps a drained broker group from being removed. */
export const lineMonitor: FeatureFactory<MetricsFeature & DrainFeature> = {
  name: 'line-monitor',
  create: (broker) => ({
    metrics: () => [
      gauge('line_bindings', 'Bindings of line clients', [], () => singleSample(bindingsOf(broker).length)),
    ],
    remains: () =>
      countSentence('bindings of line clients', bindingsOf(broker).length, 'Delete their topics'),
  }),
}

async function bindingsAt(cluster: Cluster, broker: BrokerAddress): Promise<Binding[]> {
  return (await masterReportOf<Binding[]>(cluster, broker, calls.LINE_LIST_BINDINGS)) ?? []
}

/** In a module of `src/`, the build finds this in `admin/commands/line-verbs.ts`. */
export const lineVerbs: readonly Verb[] = [
  verb('line', 'bindings', {
    about: 'list the bindings of line clients',
    options: {},
    api: { changes: false },
    mcp: { about: 'The bindings of line clients.', paging: 'skip' },
    async run({ cluster }) {
      const masters = await cluster.masters({ broker: undefined, cluster: undefined })
      return table((await Promise.all(masters.map((each) => bindingsAt(cluster, each)))).flat())
    },
  }),
]

/** In a module of `src/`, the build finds this in `admin/tools.ts`. */
export const lineTools: ModuleTools = {
  async problems(cluster, broker) {
    const unread = (await bindingsAt(cluster, broker)).filter(({ group }) => group === '')
    return unread.map(({ topic }) => ({
      severity: 'warning',
      kind: 'noConsumers',
      topic,
      finding: `The binding of topic ${topic} has no group.`,
      command: 'ternmq line bindings',
    }))
  },
}
