import { GROUP_REPORT } from '../../protocol/catalogue/group-report.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { MACHINES } from '../../protocol/catalogue/machines.ts'
import { requiredSafeguards } from '../../protocol/catalogue/safeguards.ts'
import type { CatalogueParticipant } from '../catalogue/participant.ts'
import { REQUEST_TIMEOUT_MS } from '../catalogue/survey.ts'
import type { ClusterView, LiveServers } from './cluster-view.ts'

/** Time for the machines to find a new keeper leader. Until then, a plan must not treat them as dead. */
const SETTLE_MS = 5000
const LIVENESS_POLL_MS = 200

/** Returns the cluster as the catalogue keeper's leader sees it. */
export function keeperViewOf(own: CatalogueParticipant): ClusterView {
  const { catalogue, host, scope } = own.broker
  const known = [...catalogue.all(MACHINES)]
  const settledMs = host.clock.monoMs() + SETTLE_MS
  const { brokerClusterName, mappedFileSizeCommitLog } = own.membership.settings
  return {
    catalogue,
    traits: { brokerClusterName, mappedFileSizeCommitLog, isFirst: false },
    safeguards: () => requiredSafeguards(own.membership.settings, own.broker.store.features.state),
    wasGroup: (name) => catalogue.table.log.entry(GROUPS.name, name) !== undefined,
    reportOf: (group) => own.groups.call(group, GROUP_REPORT, undefined, REQUEST_TIMEOUT_MS),
    async live() {
      for (;;) {
        const live = await liveServersOf(own)
        const isSettled = scope.isClosed || host.clock.monoMs() >= settledMs
        if (isSettled || known.every(([name]) => live.machines.has(name))) return live
        await scope.sleep(LIVENESS_POLL_MS)
      }
    },
  }
}

async function liveServersOf(own: CatalogueParticipant): Promise<LiveServers> {
  const { groups, watchers } = await own.overview()
  const machines = liveNames(watchers).flatMap((name) => /^machine:(.*)/.exec(name)?.[1] ?? [])
  return { groups: new Set(liveNames(groups)), machines: new Set(machines) }
}

function liveNames(followers: readonly { readonly name: string; readonly liveness: string }[]): string[] {
  return followers.filter(({ liveness }) => liveness === 'live').map(({ name }) => name)
}
