import { GROUP_REPORT } from '../../protocol/catalogue/group-report.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { MACHINES } from '../../protocol/catalogue/machines.ts'
import { requiredSafeguards } from '../../protocol/catalogue/safeguards.ts'
import type { Participant } from '../catalogue/participant.ts'
import { REQUEST_TIMEOUT_MS } from '../catalogue/survey.ts'
import type { ClusterView, Live } from './cluster-view.ts'

/** Time for the machines to find a new leader. Until then, a plan must not take them for dead. */
const SETTLE_MS = 5000
const LOOK_AGAIN_MS = 200

/** The cluster as the leader of the keeper sees it. */
export function keeperViewOf(own: Participant): ClusterView {
  const { catalogue, host, scope } = own.broker
  const known = [...catalogue.all(MACHINES)]
  const settledMs = host.clock.monoMs() + SETTLE_MS
  const { brokerClusterName, mappedFileSizeCommitLog } = own.seat.settings
  return {
    catalogue,
    traits: { brokerClusterName, mappedFileSizeCommitLog, isFirst: false },
    safeguards: () => requiredSafeguards(own.seat.settings, own.broker.store.features.state),
    wasGroup: (name) => catalogue.table.log.entry(GROUPS.name, name) !== undefined,
    reportOf: (group) => own.groups.call(group, GROUP_REPORT, undefined, REQUEST_TIMEOUT_MS),
    async live() {
      for (;;) {
        const live = await liveOf(own)
        const isSettled = scope.isClosed || host.clock.monoMs() >= settledMs
        if (isSettled || known.every(([name]) => live.machines.has(name))) return live
        await scope.sleep(LOOK_AGAIN_MS)
      }
    },
  }
}

async function liveOf(own: Participant): Promise<Live> {
  const { groups, watchers } = await own.overview()
  const machines = liveNames(watchers).flatMap((name) => /^machine:(.*)/.exec(name)?.[1] ?? [])
  return { groups: new Set(liveNames(groups)), machines: new Set(machines) }
}

function liveNames(followers: readonly { readonly name: string; readonly liveness: string }[]): string[] {
  return followers.filter(({ liveness }) => liveness === 'live').map(({ name }) => name)
}
