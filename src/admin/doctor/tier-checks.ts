import { MqError } from '../../base/errors.ts'
import { sizeText } from '../../base/written/amounts.ts'
import {
  decodeTierCheck,
  type TierCheck,
  type TierInfo,
  tierInfoOf,
} from '../../protocol/body/tier-reports.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { damagedObjectsText, isUploadLate, uploadLagText } from '../cluster/tier-health.ts'
import type { BrokerWithInfo } from './port-checks.ts'
import type { Report } from './report.ts'

/** Checks the tiered storage of the brokers that have one. */
export async function checkTiers(
  cluster: Cluster,
  { informed, isReadOnly }: { readonly informed: readonly BrokerWithInfo[]; readonly isReadOnly: boolean },
  report: Report,
): Promise<void> {
  checkBucketUrls(informed, report)
  const checked = await mapConcurrently(informed, async ({ address, brokerId, brokerName, info }) => {
    const tier = tierInfoOf(info)
    const name = brokerId === 0 ? brokerName : `${brokerName} (id ${brokerId})`
    return tier ? [{ name, tier, ...(await requestTierCheck(cluster, address, isReadOnly)) }] : []
  })
  for (const { failure, holds, name, tier } of checked.flat()) {
    const tested = tier.role === 'owner' && !isReadOnly ? 'list, write, read and delete' : 'list'
    if (failure === undefined) report(`bucket of ${name}`, `the broker can ${tested} objects in ${tier.url}`)
    else
      report(
        `bucket of ${name}`,
        failure,
        "check the bucket, and the broker's tieredStore settings and credentials",
      )
    report(`tiered storage of ${name}`, ...tierFindingOf(tier))
    if (tier.damagedObjects > 0)
      report(
        `objects of ${name}`,
        damagedObjectsText(tier),
        'run ternmq tier verify, and restore these objects from older versions or a copy of the bucket',
      )
    const held = holds.map(({ bytes, cause }) => `${sizeText(bytes)} for ${cause}`)
    if (held.length > 0) report(`local space of ${name}`, `cannot move to the bucket: ${held.join(', ')}`)
  }
  checkLocalTopics(checked.flat(), report)
}

function checkLocalTopics(checks: readonly TierCheck[], report: Report): void {
  const listOf = (field: 'localTopics' | 'ignoredTopics'): string =>
    [...new Set(checks.flatMap((check) => check[field] ?? []))].sort().join(', ')
  const [local, ignored] = [listOf('localTopics'), listOf('ignoredTopics')]
  if (local)
    report(
      'local topics',
      `have remote.storage.enable=false, so ternmq tier restore lacks their messages: ${local}`,
    )
  if (ignored)
    report(
      'uploaded topics',
      `have remote.storage.enable=false from before feature level 12, and are still uploaded: ${ignored}`,
      'after ternmq cluster upgrade, set it again to end their uploads, or set it to true',
    )
}

async function requestTierCheck(cluster: Cluster, address: string, isReadOnly: boolean): Promise<TierCheck> {
  try {
    const fields = { readOnly: String(isReadOnly) }
    return decodeTierCheck((await cluster.broker(address, RequestCode.TERN_CHECK_TIER, fields)).body)
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    return { failure: `the broker could not run the probe: ${error.message}`, holds: [] }
  }
}

function tierFindingOf(tier: TierInfo): [finding: string, todo: string] {
  const { archiveBytes, historyBytes, isOn, problem, role } = tier
  if (!isOn)
    return [
      `is not active${problem ? `: ${problem}` : ''}`,
      'set tieredStoreUrl at all replicas, and run ternmq cluster upgrade. Until then, messages are deleted as without a bucket',
    ]
  const lag = role === 'replica' ? '' : `, with ${uploadLagText(tier)}`
  if (problem !== undefined)
    return [
      `does not work${lag}: ${problem}`,
      'remove that cause. The broker retries by itself, and refuses messages when its disk is full',
    ]
  return [
    `${role}${lag}. The bucket has ${sizeText(historyBytes)} of history and ${sizeText(archiveBytes)} of the log`,
    isUploadLate(tier) ? "check the broker's log and its bandwidth to the bucket, or reduce the load" : '',
  ]
}

function checkBucketUrls(informed: readonly BrokerWithInfo[], report: Report): void {
  const urlOf = ({ info }: BrokerWithInfo): string => tierInfoOf(info)?.url ?? 'none'
  for (const name of new Set(informed.map(({ brokerName }) => brokerName))) {
    const replicas = informed.filter(({ brokerName }) => brokerName === name)
    if (new Set(replicas.map(urlOf)).size > 1)
      report(
        `buckets of ${name}`,
        `its replicas differ: ${replicas.map((each) => `${each.address} has ${urlOf(each)}`).join(', ')}`,
        'set the same tieredStoreUrl at all replicas, and restart those that change',
      )
  }
}
