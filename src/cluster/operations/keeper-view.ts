import { GROUP_REPORT } from '../../protocol/catalogue/group-report.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import type { Participant } from '../catalogue/participant.ts'
import { REQUEST_TIMEOUT_MS } from '../catalogue/survey.ts'
import type { ClusterView } from './cluster-view.ts'

/** The cluster as the leader of the keeper sees it. */
export function keeperViewOf(own: Participant): ClusterView {
  const { catalogue } = own.broker
  const { brokerClusterName, mappedFileSizeCommitLog } = own.seat.settings
  return {
    catalogue,
    traits: { brokerClusterName, mappedFileSizeCommitLog, isFirst: false },
    wasGroup: (name) => catalogue.table.log.entry(GROUPS.name, name) !== undefined,
    reportOf: (group) => own.groups.call(group, GROUP_REPORT, undefined, REQUEST_TIMEOUT_MS),
    async live() {
      const { groups, watchers } = await own.overview()
      const machines = liveNames(watchers).flatMap((name) => /^machine:(.*)/.exec(name)?.[1] ?? [])
      return { groups: new Set(liveNames(groups)), machines: new Set(machines) }
    },
  }
}

function liveNames(followers: readonly { readonly name: string; readonly liveness: string }[]): string[] {
  return followers.filter(({ liveness }) => liveness === 'live').map(({ name }) => name)
}
