import { AUDIT_PARTS } from '../../protocol/body/audit-entries.ts'
import { mergeListsOfServers, type Server } from '../cluster/ask-all.ts'
import { auditEntriesAt } from '../cluster/audit-entries.ts'
import type { BrokerChoice } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { statusAt, unregisteredMembers } from '../cluster/refused-brokers.ts'
import { windowOf } from '../messages/message-filter.ts'
import { integer, optionalOneOf, text, timeOption } from '../option.ts'
import { timeCells } from '../output/rows.ts'
import { type HistoryContext, withShortTimeouts } from '../reports/short-timeouts.ts'
import { leaderChangesAt, mergedChanges } from '../topology/replication/leader-changes.ts'
import { JsonOnly, type Row, table, type Verb, verb } from '../verb.ts'
import { brokerOptions } from './selection.ts'

const requirementHint =
  'Only TernMQ brokers have this. RocketMQ brokers write such events to their own log files.'

const auditVerb = verb('broker', 'audit', {
  about: 'show who has changed something or read messages, newest first',
  empty: 'The audit log has no such entries.',
  needs: requirementHint,
  options: {
    user: text('name', 'only requests of this user'),
    kind: optionalOneOf(
      AUDIT_PARTS,
      'only changes, only reads and sends of messages, or only refusals and failures',
    ),
    request: text('text', 'only requests whose name contains this, such as DELETE'),
    grep: text('text', 'only entries that contain this anywhere, such as Topic:orders or refused'),
    from: timeOption('only entries since this time'),
    to: timeOption('only entries until this time'),
    max: integer(200, { min: 1, max: 100_000 }, 'maximum number of entries'),
    ...brokerOptions,
  },
  api: { changes: false, rows: 'AuditEntry' },
  mcp: {
    about: 'The audit log, newest first: who changed something or read message bodies, and from where.',
    paging: 'skip',
  },
  async run(given, { broker, cluster, from, grep, kind, max, request, to, user }) {
    const context = withShortTimeouts(given)
    const { clock } = context
    const filter = { user, kind, request, grep, ...windowOf({ from, to }, clock.nowMs()) }
    const namesrvs = (broker ?? cluster) === undefined ? context.cluster.client.admin.namesrvAddresses : []
    // Fetch one entry more than `max`, to detect that the list is truncated.
    const found = await mergeListsOfServers(
      context,
      await brokersOf(context, { broker, cluster }),
      ({ address }) => auditEntriesAt(namesrvs.includes(address) ? given : context, address, filter, max + 1),
      namesrvs.map((address) => ({ address, brokerName: 'NameServer' })),
    )
    const sorted = found.sort((one, other) => other.item.atMs - one.item.atMs)
    const rows = sorted.slice(0, max).map(
      ({ item, server }): Row => ({
        ...timeCells('at', item.atMs, clock),
        broker: server.brokerName,
        user: item.user || undefined,
        address: item.address || undefined,
        via: item.via || undefined,
        request: item.request,
        subject: item.subject,
        outcome: item.outcome,
        count: item.count,
        details: item.details,
        lastMs: new JsonOnly(item.lastMs),
        brokerAddress: new JsonOnly(server.address),
      }),
    )
    const note = sorted.length > max ? 'There are more entries. Use --max, or a filter.' : undefined
    return { ...table(rows, undefined, note), spare: ['details', 'via', 'broker', 'count'] }
  },
})

const leaderChangesVerb = verb('broker', 'leaders', {
  about: 'show the changes of masters and of Raft leaders, newest first',
  empty: 'No master or leader has changed.',
  needs: requirementHint,
  options: brokerOptions,
  api: { changes: false, rows: 'LeaderChange' },
  async run(given, input) {
    const context = withShortTimeouts(given)
    const brokers = await brokersOf(context, input)
    const found = await mergeListsOfServers(context, brokers, ({ address }) =>
      leaderChangesAt(context.cluster, address),
    )
    const changes = [...new Set(brokers.map(({ brokerName }) => brokerName))].flatMap((broker) =>
      mergedChanges(found.filter(({ server }) => server.brokerName === broker).map(({ item }) => item)).map(
        (change) => ({ ...change, broker }),
      ),
    )
    const rows = changes
      .reverse()
      .sort((one, other) => other.atMs - one.atMs)
      .map(({ address, atMs, before, broker, leader, term }) => ({
        ...timeCells('at', atMs, context.clock),
        ...{ broker, term, leader, address, before },
      }))
    return { ...table(rows), spare: ['address'] }
  },
})

export const historyVerbs: readonly Verb[] = [auditVerb, leaderChangesVerb]

/** Returns the selected brokers and their replicas, including unregistered ones, as each has its own history. */
export async function brokersOf({ cluster }: HistoryContext, chosen: BrokerChoice): Promise<Server[]> {
  const registered = await cluster.selectedBrokers(chosen)
  if (chosen.broker?.includes(':')) return registered
  const members = await mapConcurrently(registered, async ({ address, brokerName }) => {
    const known = (await statusAt(cluster, address))?.raft?.members ?? []
    return known.flatMap((member) => (member.address === '' ? [] : [{ address: member.address, brokerName }]))
  })
  const all = [...registered, ...members.flat(), ...(await unregisteredMembers(cluster, registered))]
  return [...new Map(all.map((broker) => [broker.address, broker])).values()]
}
