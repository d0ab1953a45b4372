import { groupedBy } from '../../base/lists.ts'
import { PENDING_DENIES_INFO } from '../../protocol/body/crossings.ts'
import type { BrokerWithInfo } from './port-checks.ts'
import type { Report } from './report.ts'

/** Finds brokers that accept different tokens, and subscriptions that a Deny does not reach yet. */
export function checkIdentity(brokers: readonly BrokerWithInfo[], report: Report): void {
  for (const { brokerName, info } of brokers)
    if (info.has(PENDING_DENIES_INFO))
      report(
        `rights at ${brokerName}`,
        `a Deny does not apply to all messages of these subscriptions: ${info.get(PENDING_DENIES_INFO)}`,
        'check that they do not need those messages, and run ternmq cluster upgrade',
      )
  for (const members of groupedBy(brokers, ({ cluster }) => cluster).values()) {
    const byFile = groupedBy(members, ({ info }) => info.get('identityDigest') ?? '')
    const sets = [...byFile].map(
      ([digest, same]) =>
        `${same.map(({ address, brokerName }) => `${brokerName} (${address})`).join(', ')}${digest ? '' : ' without one'}`,
    )
    if (sets.length > 1)
      report(
        'identity files',
        `they differ between ${sets.join(' and ')}`,
        'give all brokers and NameServers the same identityFile',
      )
  }
}
